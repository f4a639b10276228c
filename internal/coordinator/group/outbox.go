package group

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxWrite bounds a Write of the outbox, unless one record is larger.
	maxWrite = 256 << 10
	// writeRetry is the pause after such a Write was refused.
	writeRetry = 250 * time.Millisecond
)

// outbox stores a group's records strictly in order, one Write at a time. While it is busy, the
// group's members do not change.
type outbox struct {
	records    []Record    // not stored yet
	converting bool        // the record that makes it a classic group is being written
	held       []heldReply // are sent once the records are stored
	queued     []call      // are served after that
	retry      timer
}

// heldReply is a response with its request.
type heldReply struct {
	call
	resp kmsg.Response
}

func (o *outbox) busy() bool { return len(o.records) > 0 || o.converting }

// enqueue keeps a request until the outbox is idle.
func (o *outbox) enqueue(c call) { o.queued = append(o.queued, c) }

// hold keeps a response until the records are stored.
func (o *outbox) hold(c call, resp kmsg.Response) {
	o.held = append(o.held, heldReply{call: c, resp: resp})
}

// nextWrite returns the first records that fit into maxBytes, and at least one.
func (o *outbox) nextWrite(maxBytes int) []Record {
	size := 0
	for i, r := range o.records {
		size += len(r.Key) + len(r.Value)
		if i > 0 && size > maxBytes {
			return o.records[:i:i]
		}
	}
	return o.records[:len(o.records):len(o.records)]
}

// send writes the outbox's records, of which there must be one, and repeats a refused Write. When all
// are stored, it sends the held responses and serves the queued requests.
func (g *group) send() {
	records := g.out.nextWrite(g.m.maxWrite)
	g.write(records, func(err error) {
		switch {
		case g.m.resigned:
		case err != nil:
			g.refuseAll(metadataRefusal(err))
			g.m.timers.set(&g.out.retry, g.m.now.Add(writeRetry))
		case len(records) < len(g.out.records):
			g.out.records = g.out.records[len(records):]
			g.send()
		default:
			g.out.records = nil
			g.sendHeld()
			g.serveQueued()
		}
	})
}

// sendHeld sends the responses that waited for the outbox.
func (g *group) sendHeld() {
	for _, h := range g.out.held {
		g.m.reply(h.waiter, h.resp)
	}
	g.out.held = nil
}

// serveQueued serves the requests that came while the outbox was busy.
func (g *group) serveQueued() {
	queued := g.out.queued
	g.out.queued = nil
	g.m.serveChanges(g.name, queued...)
}

// refuseAll responds with an error to every request that waits in the outbox or the membership. The
// changes that they have made stay, as if their responses were lost.
func (g *group) refuseAll(err *kerr.Error) {
	for _, h := range g.out.held {
		g.m.reply(h.waiter, Refuse(h.req, err))
	}
	for _, c := range g.out.queued {
		g.m.reply(c.waiter, Refuse(c.req, err))
	}
	g.out.held = nil
	g.out.queued = nil
	g.membership.refuseWaiting(err)
}
