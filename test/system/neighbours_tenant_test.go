//go:build system

package system

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	tenantID      = "tenant"
	tenantTopic   = "orders"
	tenantSubject = "orders-value"
	// tenantPatience ends an operation that is far too late.
	tenantPatience = 8 * time.Second
)

// A tenant is an instance of the well-behaved application, on 127.0.0.1. It has its own connections, producer
// id and group, and retries nothing.
type tenant struct {
	neighbourRoute
	web   *http.Client
	wires map[string]*kafkaWire // by purpose

	producer  batchProducer
	group     string
	member    *kmsg.JoinGroupResponse
	next, end int64 // the offsets that it has written and not yet read
}

// A tenantOperation is one step of a round. ctx ends with the step.
type tenantOperation struct {
	name string
	run  func(ctx context.Context, a *tenant) error
}

func tenantOperations() []tenantOperation {
	return []tenantOperation{
		{"metadata", onKafka("admin", func(_ *tenant, c *kafkaWire) error { return c.metadata(tenantTopic) })},
		{"produce", onKafka("produce", func(a *tenant, c *kafkaWire) error { return a.produce(c, 100) })},
		{"produce 1 MB", onKafka("produce", func(a *tenant, c *kafkaWire) error { return a.produce(c, 1e6) })},
		{"join a group", onCoordinator((*tenant).join)},
		{"consume", onKafka("fetch", (*tenant).consume)},
		{"commit", onCoordinator((*tenant).commit)},
		{"list groups", onKafka("admin", (*tenant).listGroups)},
		{"HTTP produce", produceOverHTTP},
		{"HTTP fetch", fetchOverHTTP},
		{"schema look-up", lookUpSchema},
	}
}

func newTenant(route neighbourRoute) *tenant {
	return &tenant{neighbourRoute: route, web: webClientFrom(net.IPv4(127, 0, 0, 1))}
}

// close ends the tenant's connections. If it is used again, it is a new instance.
func (a *tenant) close() {
	for _, c := range a.wires {
		c.Close()
	}
	a.web.CloseIdleConnections()
	*a = tenant{neighbourRoute: a.neighbourRoute, web: a.web}
}

// tenantRound runs the operations on old's connections, and then in a new instance.
func tenantRound(old *tenant, operations []tenantOperation) (map[string]time.Duration, error) {
	young := newTenant(old.neighbourRoute)
	defer young.close()
	all := make(map[string]time.Duration)
	for age, a := range map[string]*tenant{"old": old, "new": young} {
		took, err := a.round(operations)
		if err != nil {
			return nil, fmt.Errorf("on %s connections: %w", age, err)
		}
		for name, duration := range took {
			all[name+" on "+age+" connections"] = duration
		}
	}
	return all, nil
}

func (a *tenant) round(operations []tenantOperation) (map[string]time.Duration, error) {
	took := make(map[string]time.Duration)
	for _, op := range operations {
		ctx, cancel := context.WithTimeout(context.Background(), tenantPatience)
		began := time.Now()
		err := op.run(ctx, a)
		cancel()
		took[op.name] = time.Since(began)
		if err != nil {
			return nil, fmt.Errorf("%s, after %v: %w", op.name, took[op.name].Round(time.Millisecond), err)
		}
	}
	return took, nil
}

// wire returns the tenant's connection for a purpose, which it makes at its first use.
func (a *tenant) wire(ctx context.Context, purpose, addr string) (*kafkaWire, error) {
	deadline, _ := ctx.Deadline()
	if c := a.wires[purpose]; c != nil {
		return c, c.SetDeadline(deadline)
	}
	c, err := dialKafka(context.WithoutCancel(ctx), &net.Dialer{Deadline: deadline}, addr, tenantID)
	if err != nil {
		return nil, err
	}
	if a.wires == nil {
		a.wires = make(map[string]*kafkaWire)
	}
	a.wires[purpose] = c
	if err := c.SetDeadline(deadline); err != nil {
		return nil, err
	}
	return c, c.hello()
}

// onKafka makes an operation of what the tenant does on its connection for a purpose.
func onKafka(purpose string, do func(*tenant, *kafkaWire) error) func(context.Context, *tenant) error {
	return func(ctx context.Context, a *tenant) error {
		c, err := a.wire(ctx, purpose, a.kafka)
		if err != nil {
			return err
		}
		return do(a, c)
	}
}

// onCoordinator is onKafka for the coordinator of the tenant's group.
func onCoordinator(do func(*tenant, *kafkaWire) error) func(context.Context, *tenant) error {
	return func(ctx context.Context, a *tenant) error {
		if a.group == "" {
			a.group = "tenant-" + rand.Text()
		}
		c, err := a.wire(ctx, "admin", a.kafka)
		if err != nil {
			return err
		}
		found, err := askKafka[*kmsg.FindCoordinatorResponse](c, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: a.group})
		if err != nil {
			return err
		}
		if found.ErrorCode != 0 {
			return kerr.ErrorForCode(found.ErrorCode)
		}
		c, err = a.wire(ctx, "group", net.JoinHostPort(found.Host, strconv.Itoa(int(found.Port))))
		if err != nil {
			return err
		}
		return do(a, c)
	}
}

func (a *tenant) produce(c *kafkaWire, size int) error {
	if a.producer == (batchProducer{}) {
		resp, err := askKafka[*kmsg.InitProducerIDResponse](c, &kmsg.InitProducerIDRequest{Version: 1})
		if err != nil {
			return err
		}
		if resp.ErrorCode != 0 {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		a.producer = batchProducer{id: resp.ProducerID, epoch: resp.ProducerEpoch}
	}
	offset, err := c.produce(produceOf(tenantTopic, a.producer, size))
	if err != nil {
		return err
	}
	a.producer.sequence++
	if a.next == a.end {
		a.next = offset
	}
	a.end = offset + 1
	return nil
}

// join joins the group, or as a member sends a heartbeat.
func (a *tenant) join(c *kafkaWire) error {
	if m := a.member; m != nil {
		beat, err := askKafka[*kmsg.HeartbeatResponse](c, &kmsg.HeartbeatRequest{Version: 2, Group: a.group, Generation: m.Generation, MemberID: m.MemberID})
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(beat.ErrorCode)
	}
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{tenantTopic}}
	m, err := askKafka[*kmsg.JoinGroupResponse](c, &kmsg.JoinGroupRequest{
		Version: 3, Group: a.group, SessionTimeoutMillis: 120_000, RebalanceTimeoutMillis: 120_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	})
	if err != nil {
		return err
	}
	if m.ErrorCode != 0 {
		return kerr.ErrorForCode(m.ErrorCode)
	}
	a.member = m
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: tenantTopic, Partitions: []int32{0}}}}
	synced, err := askKafka[*kmsg.SyncGroupResponse](c, &kmsg.SyncGroupRequest{
		Version: 2, Group: a.group, Generation: m.Generation, MemberID: m.MemberID,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.MemberID, MemberAssignment: assignment.AppendTo(nil)}},
	})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(synced.ErrorCode)
}

// consume reads what the tenant has produced.
func (a *tenant) consume(c *kafkaWire) error {
	for a.next < a.end {
		resp, err := askKafka[*kmsg.FetchResponse](c, fetchOf(tenantTopic, a.next))
		if err != nil {
			return err
		}
		if resp.ErrorCode != 0 {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		for _, topic := range resp.Topics {
			p := topic.Partitions[0]
			if p.ErrorCode != 0 {
				return kerr.ErrorForCode(p.ErrorCode)
			}
			a.next = min(max(a.next, endOfBatches(p.RecordBatches)), a.end)
		}
	}
	return nil
}

func (a *tenant) commit(c *kafkaWire) error {
	req := commitOf(a.group, tenantTopic, a.next)
	req.Generation = a.member.Generation
	req.MemberID = a.member.MemberID
	resp, err := askKafka[*kmsg.OffsetCommitResponse](c, req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (*tenant) listGroups(c *kafkaWire) error {
	resp, err := askKafka[*kmsg.ListGroupsResponse](c, &kmsg.ListGroupsRequest{Version: 2})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// expect calls a path, and checks that the response has a text.
func (a *tenant) expect(ctx context.Context, path, body, want string) error {
	got, err := webCall(ctx, a.web, "http://"+a.http+path, body)
	if err == nil && !strings.Contains(got, want) {
		return fmt.Errorf("the response lacks %s: %.200s", want, got)
	}
	return err
}

func produceOverHTTP(ctx context.Context, a *tenant) error {
	body := fmt.Sprintf(`{"topic":%q,"records":[{"valueText":"over HTTP"}]}`, tenantTopic)
	return a.expect(ctx, "/raftsman.v1.RecordService/Produce", body, `"offset"`)
}

// fetchOverHTTP reads what produceOverHTTP has written behind the tenant's other records.
func fetchOverHTTP(ctx context.Context, a *tenant) error {
	body := fmt.Sprintf(`{"topic":%q,"text":true,"position":{"offset":%d},"maxWait":"1s"}`, tenantTopic, a.end)
	return a.expect(ctx, "/raftsman.v1.RecordService/Fetch", body, "over HTTP")
}

func lookUpSchema(ctx context.Context, a *tenant) error {
	return a.expect(ctx, "/registry/subjects/"+tenantSubject+"/versions/latest", "", `"schema"`)
}

func webClientFrom(host net.IP) *http.Client {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: host}}
	return &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext}}
}

// webCall posts a JSON body, or without one gets the URL. Any status but 200 is an error.
func webCall(ctx context.Context, client *http.Client, url, body string) (string, error) {
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return "", errors.Join(fmt.Errorf("%s: %.300s", resp.Status, text), err)
	}
	return string(text), err
}
