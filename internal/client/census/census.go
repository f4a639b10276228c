// Package census lists all that a cluster has besides records, through the Kafka protocol. The cluster may be
// Apache Kafka. Mirrors and exports subtract what they copy from a census, and name the rest (ADR 87).
package census

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// refusalPause keeps repeated denials out of the cluster's log.
const refusalPause = 10 * time.Minute

// A Census is not changed once it is returned. Its lists are sorted.
type Census struct {
	Topics    []string   // that the client may describe, without internal ones
	Hidden    []string   // the topics that it may not
	Brokers   []Resource // those that run
	Resources []Resource // all others that have settings, except topics
	Groups    []Group
	Users     []string // with a SCRAM password
	Quotas    Quotas
	ACLs      []auth.ACL

	// Unread has the parts that could not be read, which keep the values of the census before.
	Unread []Failure

	noAuthorizer bool
	standing     *auth.Standing // only raftsman has one
}

// A Failure says why a part of a census is unknown.
type Failure struct {
	Part string // such as "users"
	Err  error
	at   time.Time
}

// Denied reports whether the client lacks a right on the cluster.
func (f Failure) Denied() bool { return errors.Is(f.Err, kerr.ClusterAuthorizationFailed) }

// The parts that show how open a Kafka is.
const (
	brokerSettingsPart = "broker settings"
	aclsPart           = "ACLs"
)

// parts run concurrently, so each has fields of its own. One that fails leaves them as they are.
var parts = map[string]func(*Census, context.Context, *kgo.Client) error{
	"topics":           (*Census).readTopics,
	brokerSettingsPart: (*Census).readBrokers,
	"further settings": (*Census).readResources,
	"groups":           (*Census).readGroups,
	"users":            (*Census).readUsers,
	"quotas":           (*Census).readQuotas,
	aclsPart:           (*Census).readACLs,
	"access rules":     (*Census).readStanding,
}

// Take reads a cluster, and changes nothing in it. last is an earlier census of that cluster, or zero. For ten
// minutes, Take does not repeat a request that was denied in it.
func Take(ctx context.Context, client *kgo.Client, last Census) Census {
	next := last
	names := slices.Sorted(maps.Keys(parts))
	results := make([]Failure, len(names))
	var reading sync.WaitGroup
	for i, part := range names {
		results[i] = last.recentDenial(part)
		if results[i].Err != nil {
			continue
		}
		reading.Go(func() {
			err := parts[part](&next, ctx, client)
			results[i] = Failure{Part: part, Err: clientutil.FirstShardError(err), at: time.Now()}
		})
	}
	reading.Wait()
	next.Unread = slices.DeleteFunc(results, func(f Failure) bool { return f.Err == nil })
	return next
}

func (c Census) recentDenial(part string) Failure {
	for _, f := range c.Unread {
		if f.Part == part && f.Denied() && time.Since(f.at) < refusalPause {
			return f
		}
	}
	return Failure{}
}

// IsRaftsman reports whether the cluster is known to be one.
func (c Census) IsRaftsman() bool { return c.standing != nil }
