package cluster

import (
	"strings"
	"testing"
)

func TestHandWrittenFields(t *testing.T) {
	f := func(check func([]byte, ...string) error, value, want string, required ...string) {
		t.Helper()
		if err := check([]byte(value), required...); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", value, err, want)
		}
	}
	for _, name := range strings.Fields("comment by note notes date status source owner creator created_by paused_by reason id mode") {
		extra := `"` + name + `":"new disk"}`
		f(checkFields[Op], `{"kind":"drain","node":2,`+extra, "")
		f(checkFields[Op], `{"kind":"move","topic":"t","partition":0,"replicas":[1],`+extra, "")
		f(checkFields[NodeWish], `{"state":"drained",`+extra, "")
		f(checkFields[Rebalance], `{"paused":true,`+extra, "", "paused")
		f(checkFields[BrokerConfig], `{"config":{},`+extra, "", "config")
		f(checkFields[Topic], `{"topic_id":"a","partitions":1,"replication_factor":1,`+extra, "")
	}
	f(checkFields[Rebalance], `{}`, "", "paused")
	f(checkFields[Rebalance], `{"Paused":true,"paused_at":1700000000,"labels":{"a":"b"}}`, "", "paused")
	f(checkFields[Rebalance], `{"pause":"yes"}`, `did you mean "paused"`, "paused")
	f(checkFields[Op], `{"kind":"drain","node":2,"cancelled":true}`, `did you mean "cancel"`)
	f(checkFields[Op], `{"kind":"move","topc":"t"}`, `did you mean "topic"`)
	f(checkFields[Op], `{"kind":"undrain","node":1,"note":4711}`, "")
	f(checkFields[Rebalance], `{"by":"ops","ticket":4711,"comment":"4711"}`, "", "paused")
	f(checkFields[Rebalance], `{"state":"paused"}`, `missing field "paused"`, "paused")
	f(checkFields[BrokerConfig], `{"config":{},"log_retention_ms":"365d"}`, `belong in "config"`, "config")
	f(checkFields[BrokerConfig], `{"log.retention":"30d"}`, `missing field "config"`, "config")
	f(checkFields[BrokerConfig], `{"retention_time":"30d"}`, `missing field "config"`, "config")
	f(checkFields[BrokerConfig], `{"configs":"log.retention.ms=-1"}`, `missing field "config"`, "config")
	f(checkFields[BrokerConfig], `{}`, "", "config")
	f(checkFields[BrokerConfig], `{"settings":{}}`, `missing field "config"`, "config")
	f(checkFields[Topic], `{"cleanup.policy":"compact"}`, `belong in "config"`)
	f(checkFields[Topic], `{"partitions":3,"partitons":6}`, `did you mean "partitions"`)
	f(checkFields[Topic], `{"topic_id":"a","partitions":1,"replication_factor":1,"delete":true}`, "the controller")
}
