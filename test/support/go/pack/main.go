// Several members of HashiCorp Serf's Go library in one process. test/support/large/pack.ts describes the
// arguments, the input and the output.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"../lan"
	"github.com/hashicorp/serf/serf"
)

const flushInterval = 50 * time.Millisecond

// memberlist allocates its compression tables for each packet. With the default of 100, the
// collector takes half of the CPU time of a pack.
const packedGCPercent = 300

var lines = make(chan string, 1<<14)

func report(kind, observer, subject string) {
	lines <- fmt.Sprintln(kind, observer, subject, time.Now().UnixMilli())
}

// The timer runs only while there is output, so that it adds nothing to the idle CPU time.
func write() {
	out := bufio.NewWriterSize(os.Stdout, 1<<16)
	var due <-chan time.Time
	for {
		select {
		case line := <-lines:
			out.WriteString(line)
			if due == nil {
				due = time.After(flushInterval)
			}
		case <-due:
			out.Flush()
			due = nil
		}
	}
}

func listen(name string, events <-chan serf.Event) {
	kinds := map[serf.EventType]string{serf.EventMemberJoin: "alive", serf.EventMemberFailed: "failed", serf.EventMemberLeave: "left"}
	for event := range events {
		switch event := event.(type) {
		case serf.MemberEvent:
			if kind, isReported := kinds[event.Type]; isReported {
				for _, member := range event.Members {
					report(kind, name, member.Name)
				}
			}
		case serf.UserEvent:
			report("event", name, event.Name)
		}
	}
}

func start(name, ip, tagsJSON string) *serf.Serf {
	var tags map[string]string
	if err := json.Unmarshal([]byte(tagsJSON), &tags); err != nil {
		log.Fatal(err)
	}
	events := make(chan serf.Event, 1024)
	go listen(name, events)
	member, err := lan.Create(name, ip, tags, events)
	if err != nil {
		log.Fatal(err)
	}
	return member
}

func join(member *serf.Serf, name, address string) {
	if _, err := member.Join([]string{address}, true); err != nil {
		report("joined", name, "no")
	} else {
		report("joined", name, "yes")
	}
}

// A leave that times out shows in the lists of the other members.
func leave(member *serf.Serf) {
	member.Leave()
	member.Shutdown()
}

func main() {
	if len(os.Args) > 2 {
		debug.SetGCPercent(packedGCPercent)
		// One thread, like a pack of Folkmoot. More would only take turns with the other packs.
		runtime.GOMAXPROCS(1)
	}
	go write()
	members := map[string]*serf.Serf{}
	for _, argument := range os.Args[1:] {
		parts := strings.Split(argument, "@")
		members[parts[0]] = start(parts[0], parts[1], parts[2])
	}
	report("ready", "-", "-")
	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); {
		words := strings.Fields(orders.Text())
		switch order, name := words[0], words[1]; order {
		case "start":
			members[name] = start(name, words[2], words[3])
			report("started", name, "yes")
		case "join":
			go join(members[name], name, words[2])
		case "leave":
			go leave(members[name])
			delete(members, name)
		case "event":
			if err := members[name].UserEvent(words[2], []byte(strings.Repeat("x", 32)), false); err != nil {
				log.Fatal(err)
			}
		}
	}
}
