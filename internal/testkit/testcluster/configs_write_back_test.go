package testcluster

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// A script that saves a setting must be able to restore it, whichever setting it is. Only a retention needs a value.
func TestEverySettingCanBeWrittenBack(t *testing.T) {
	t.Parallel()
	ctx, client := t.Context(), Start(t, 1, nil).Client()
	expect.That(kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, "t")).Is(t, expect.Any, nil)
	for _, r := range []clientutil.ConfigResource{
		{Type: kmsg.ConfigResourceTypeBroker, Name: "1"}, {Type: kmsg.ConfigResourceTypeTopic, Name: "t"}, {Type: kmsg.ConfigResourceTypeGroupConfig, Name: "g"},
	} {
		settings, err := r.Describe(ctx, client, nil)
		expect.That(len(settings) > 10, err).Is(t, true, nil)
		for _, s := range settings {
			if s.ReadOnly || s.Value == nil && strings.HasPrefix(s.Name, "log.retention.") {
				continue
			}
			if s.Value == nil {
				s.Value = new("")
			}
			if err := r.Alter(ctx, client, map[string]*string{s.Name: s.Value}, true); err != nil {
				t.Errorf("%s=%q: %v", s.Name, *s.Value, err)
			}
		}
	}
}

func TestNoValueUnsetsABrokerSetting(t *testing.T) {
	t.Parallel()
	ctx, client := t.Context(), Start(t, 1, nil).Client()
	adm, node := kadm.NewClient(client), clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeBroker, Name: "1"}
	for api, alter := range map[string]func(kadm.AlterConfig) error{
		"IncrementalAlterConfigs": func(c kadm.AlterConfig) error {
			return alterResult(adm.AlterBrokerConfigs(ctx, []kadm.AlterConfig{c}))
		},
		"AlterConfigs": func(c kadm.AlterConfig) error {
			return alterResult(adm.AlterBrokerConfigsState(ctx, []kadm.AlterConfig{c}, 1))
		},
	} {
		for _, none := range []*string{nil, new(""), new(" ")} {
			for _, name := range config.BrokerNames() {
				if d, _ := config.Broker(name); !d.Unset || d.ReadOnly || strings.HasPrefix(name, "log.retention.") {
					continue
				}
				expect.NoError(t, alter(kadm.AlterConfig{Name: name, Value: new("100000")}), alter(kadm.AlterConfig{Name: name, Value: none}))
				if got, err := node.Describe(ctx, client, []string{name}); err != nil || got[0].Value != nil {
					t.Errorf("%s: %s is still set: %+v, %v", api, name, got, err)
				}
			}
			for _, name := range []string{"log.retention.hours", "broker.rack", "log.retention.ms"} { // a default, read-only, and one that would delete
				if err := alter(kadm.AlterConfig{Name: name, Value: none}); !errors.Is(err, kerr.InvalidRequest) {
					t.Errorf("%s: %s without a value: got %v, want INVALID_REQUEST", api, name, err)
				}
			}
		}
	}
}
