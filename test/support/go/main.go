// A member of HashiCorp Serf's Go library in a process of its own, as a Go service embeds it.
//
// It reads one order a line from standard input and answers each with one line: a number, or the
// text of an error. It ends with its input. Its events are printed to standard error, in the words
// of the agent's log, if the third argument is "prints-its-events".
package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"./lan"
	"github.com/hashicorp/serf/serf"
)

func main() {
	name, ip := os.Args[1], os.Args[2]
	prints := len(os.Args) > 3
	var heard int64
	events := make(chan serf.Event, 64)
	member, err := lan.Create(name, ip, nil, events)
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	go func() {
		for event := range events {
			if event.EventType() == serf.EventUser {
				atomic.AddInt64(&heard, 1)
			}
			if query, isQuery := event.(*serf.Query); isQuery {
				query.Respond([]byte("x"))
			}
			if prints {
				print(event)
			}
		}
	}()
	fmt.Println(member.LocalMember().Port)
	orders := bufio.NewScanner(os.Stdin)
	for orders.Scan() {
		answer, err := obey(member, &heard, strings.Fields(orders.Text()))
		if err != nil {
			fmt.Println(err)
		} else {
			fmt.Println(answer)
		}
	}
}

func print(event serf.Event) {
	switch event := event.(type) {
	case serf.MemberEvent:
		kind := map[serf.EventType]string{
			serf.EventMemberJoin:   "EventMemberJoin",
			serf.EventMemberFailed: "EventMemberFailed",
			serf.EventMemberUpdate: "EventMemberUpdate",
		}[event.Type]
		for _, member := range event.Members {
			fmt.Fprintf(os.Stderr, "%s: %s\n", kind, member.Name)
		}
	case serf.UserEvent:
		fmt.Fprintf(os.Stderr, "user-event: %s\n", event.Name)
	}
}

// Microseconds until the last member has answered; 0 if gossip has missed one.
func ask(member *serf.Serf, name string) (int64, error) {
	from := time.Now()
	response, err := member.Query(name, nil, nil)
	if err != nil {
		return 0, err
	}
	for waiting := len(member.Members()); waiting > 0; waiting-- {
		if _, isAnswer := <-response.ResponseCh(); !isAnswer {
			return 0, nil
		}
	}
	return time.Since(from).Microseconds(), nil
}

func obey(member *serf.Serf, heard *int64, order []string) (int64, error) {
	switch order[0] {
	case "join":
		reached, err := member.Join(order[1:], true)
		return int64(reached), err
	case "members":
		return int64(len(member.Members())), nil
	case "heard":
		return atomic.LoadInt64(heard), nil
	case "event":
		return 0, member.UserEvent(order[1], []byte("x"), false)
	case "tags":
		return 0, member.SetTags(map[string]string{"version": order[1]})
	case "query":
		return ask(member, order[1])
	case "send":
		count, err := strconv.Atoi(order[1])
		payload := []byte(strings.Repeat("x", 32))
		for i := 0; err == nil && i < count; i++ {
			err = member.UserEvent("deploy", payload, false)
		}
		return int64(count), err
	}
	return 0, fmt.Errorf("unknown order %s", order[0])
}
