// Package lan starts the members of both programs.
package lan

import (
	"encoding/base64"
	"io"
	"os"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
)

// Create starts a member with the defaults of the LAN profile, and without a log.
// The variable GOSSIP_KEY can hold an encryption key in base64.
func Create(name, ip string, tags map[string]string, events chan<- serf.Event) (*serf.Serf, error) {
	config := serf.DefaultConfig()
	config.NodeName = name
	config.Tags = tags
	config.EventCh = events
	config.LogOutput = io.Discard
	config.MemberlistConfig = memberlist.DefaultLANConfig()
	config.MemberlistConfig.BindAddr = ip
	config.MemberlistConfig.LogOutput = io.Discard
	key, err := base64.StdEncoding.DecodeString(os.Getenv("GOSSIP_KEY"))
	if err != nil {
		return nil, err
	}
	config.MemberlistConfig.SecretKey = key
	return serf.Create(config)
}
