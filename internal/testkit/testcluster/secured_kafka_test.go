package testcluster

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var denialOf = map[kmsg.ACLResourceType]error{
	kmsg.ACLResourceTypeTopic: kerr.TopicAuthorizationFailed, kmsg.ACLResourceTypeGroup: kerr.GroupAuthorizationFailed,
	kmsg.ACLResourceTypeCluster: kerr.ClusterAuthorizationFailed, kmsg.ACLResourceTypeTransactionalId: kerr.TransactionalIDAuthorizationFailed,
}

// Every advertised API, at each node and through both gateways: an anonymous client is
// disconnected, a principal that lacks one permit is denied at every version and changes
// nothing, and one with exactly the permits is served.
func testEveryKafkaAPI(t *testing.T, s *secured) {
	cases, of := kafkaCases(t), s.newSubject(t)
	var all []needs
	for _, c := range cases {
		all = append(all, c.needs)
	}
	s.provide(t, all)
	s.createACLs(t, onCluster(opIdempotentWrite).allow("table")) // for DeleteAcls
	versions := advertisedTo(t, s, cases)
	each := func(phase string, run func(*testing.T, kafkaCase, door, []int16)) {
		for _, c := range cases {
			api := versions[c.request(of).Key()]
			var usable []int16
			for v := max(api.MinVersion, c.from); v <= api.MaxVersion; v++ {
				usable = append(usable, v)
			}
			t.Run(strings.TrimSpace(phase+"/"+kmsg.NameForKey(api.ApiKey)+" "+c.variant), func(t *testing.T) {
				throughEach(t, s.kafkaDoors, func(t *testing.T, d door) { run(t, c, d, usable) })
			})
		}
	}
	s.unchangedBy(t, of, func() {
		each("anonymous", func(t *testing.T, c kafkaCase, d door, versions []int16) {
			target, _ := s.deniedTargets(t, of, c.consumes)
			req := c.at(slices.Max(versions), target)
			dialWire(t, d.addrs[0], s.tlsOf(t, ""), nil).wantClosed(t, req)
			dialWire(t, d.addrs[0], nil, nil).wantClosed(t, req)
		})
		each("denied", func(t *testing.T, c kafkaCase, d door, versions []int16) { c.checkDenied(t, s, d, versions, of) })
	})
	each("allowed", func(t *testing.T, c kafkaCase, d door, versions []int16) { c.checkAllowed(t, s, d, versions, of) })
}

// advertisedTo returns the APIs that clients are told before they log in, and requires a case for each.
func advertisedTo(t *testing.T, s *secured, cases []kafkaCase) map[int16]kmsg.ApiVersionsResponseApiKey {
	versions := make(map[int16]kmsg.ApiVersionsResponseApiKey)
	for _, d := range s.kafkaDoors {
		keys := dialWire(t, d.addrs[0], s.tlsOf(t, ""), nil).ask(t, new(kmsg.ApiVersionsRequest)).(*kmsg.ApiVersionsResponse).ApiKeys
		for _, api := range keys {
			versions[api.ApiKey] = api
		}
		if len(keys) != len(versions) {
			t.Errorf("the %s advertises %d of %d APIs", d.name, len(keys), len(versions))
		}
	}
	for key := range versions {
		login := slices.Contains([]kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate}, kmsg.Key(key))
		if !login && !slices.ContainsFunc(cases, func(c kafkaCase) bool { return c.request(subject{}).Key() == key }) {
			t.Errorf("%s is advertised, and kafkaCases does not say what it requires", kmsg.NameForKey(key))
		}
	}
	return versions
}

func (c kafkaCase) at(version int16, of subject) kmsg.Request {
	req := c.request(of)
	req.SetVersion(version)
	return req
}

func (c kafkaCase) checkDenied(t *testing.T, s *secured, d door, versions []int16, of subject) {
	refused, _ := c.needs.lacking()
	of, absent := s.deniedTargets(t, of, c.consumes)
	disguise := strings.NewReplacer(absent.topic, of.topic, absent.group, of.group)
	for _, r := range refused {
		want, addrs := cmp.Or(c.denial, denialOf[r.lacks[0].kind]), d.addrs
		if d.entry == "kafka-gateway" {
			want = cmp.Or(c.gatewayDenial, want)
		}
		if len(c.needs) > 1 && r.lacks[0] == c.needs[1][0] && c.needs[0][0].kind == kmsg.ACLResourceTypeGroup {
			// The group is allowed, so only its coordinator gets as far as the topic.
			absent.group = of.group
			_, coordinator := s.route(t, "admin", d, &kmsg.OffsetFetchRequest{Version: 7, Group: of.group})
			addrs = []string{coordinator}
		}
		for _, v := range versions {
			for _, addr := range addrs {
				what, w := fmt.Sprintf("version %d as %q", v, r.user), s.wire(t, r.user, addr)
				resp := w.ask(t, c.at(v, of))
				wantErrors(t, what, resp, want)
				if c.byID > 0 && v >= c.byID {
					if r.user == stranger && bytes.Contains(resp.AppendTo(nil), []byte(of.topic)) {
						t.Errorf("%s: the topic's name is revealed: %+v", what, resp)
					}
					continue
				}
				other := w.ask(t, c.at(v, absent))
				if mayDescribe := r.user != stranger && r.lacks[0] != onTopic(opDescribe); mayDescribe && d.entry == "kafka-gateway" &&
					slices.Equal(errorsIn(other), []error{kerr.UnknownTopicOrPartition}) {
					continue // a gateway says at once what Metadata would tell this principal
				}
				if disguise.Replace(string(other.AppendTo(nil))) != string(resp.AppendTo(nil)) {
					t.Errorf("%s: the response reveals what exists:\n%+v\n%+v", what, resp, other)
				}
			}
		}
	}
}

func (c kafkaCase) checkAllowed(t *testing.T, s *secured, d door, versions []int16, of subject) {
	if c.consumes == aTopic || c.consumes == aTopicName { // topics are costly
		versions = versions[len(versions)-1:]
	}
	users, _ := c.needs.enough()
	for _, user := range users {
		for _, v := range versions {
			errs := errorsIn(s.ask(t, user, d, c.at(v, s.renewed(t, of, c.consumes))))
			if errs = slices.DeleteFunc(errs, func(err error) bool { return slices.Contains(c.harmless, err) }); len(errs) > 0 {
				t.Errorf("version %d as %q: %v", v, user, errs)
			}
		}
	}
}
