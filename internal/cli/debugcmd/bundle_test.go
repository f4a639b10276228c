package debugcmd

import (
	"testing"
)

func TestRedact(t *testing.T) {
	for _, tc := range []struct{ text, want string }{
		{"etcd-user: root:hunter2", "etcd-user: root:***"},
		{"RAFTSMAN_ETCD_USER=root:hunter2", "RAFTSMAN_ETCD_USER=root:***"},
		{`"ETCDCTL_USER=root:hunter2",`, `"ETCDCTL_USER=root:***",`},
		{"serve --etcd-user root:hunter2 --rack a", "serve --etcd-user root:*** --rack a"},
		{"schema-registry: https://ann:hun/ter2@host", "schema-registry: https://***@host"},
		{"RAFTSMAN_SCHEMA_REGISTRY=ann:hunter2@host", "RAFTSMAN_SCHEMA_REGISTRY=***@host"},
		{"--schema-registry-user ann:hunter2", "--schema-registry-user ann:***"},
		{"etcd-user: root", "etcd-user: root"},
		{"etcd-password-file: /etc/raftsman/password", "etcd-password-file: /etc/raftsman/password"},
		{"cluster-secret-file: /etc/raftsman/secret", "cluster-secret-file: /etc/raftsman/secret"},
		{"AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b/c\nAWS_SESSION_TOKEN=d", "AWS_ACCESS_KEY_ID=***\nAWS_SECRET_ACCESS_KEY=***\nAWS_SESSION_TOKEN=***"},
		{"tiered-storage: s3://a:b/c@bucket", "tiered-storage: s3://***@bucket"},
		{"RAFTSMAN_S3_ENDPOINT=a:b/c@host", "RAFTSMAN_S3_ENDPOINT=***@host"},
		{"ETCDCTL_PASSWORD=hunter2", "ETCDCTL_PASSWORD=***"},
		{`password: "hunter 2" # mine`, `password: "***" # mine`},
		{`{"token":"abc\"def","x":1}`, `{"token":"***","x":1}`},
		{"secret = 'a b'", "secret = '***'"},
		{"http://root:hunter2@10.0.0.1:2379", "http://root:***@10.0.0.1:2379"},
		{"http://10.0.0.1:2379,http://10.0.0.2:2379", "http://10.0.0.1:2379,http://10.0.0.2:2379"},
		{"Authorization: Bearer abc.def", "Authorization: Bearer ***"},
		{"-----BEGIN EC PRIVATE KEY-----\nabc\n-----END EC PRIVATE KEY-----\nx", "-----BEGIN EC PRIVATE KEY-----\n***\n-----END EC PRIVATE KEY-----\nx"},
		{"-----BEGIN PRIVATE KEY-----\nabc", "-----BEGIN PRIVATE KEY-----\n***\n"},
		{"--join-token rmjoin1.a-b_c --rack a", "--join-token rmjoin1.*** --rack a"},
		{`{"stored_key":"a+b/c=","decoy_key":"ABC"}`, `{"stored_key":"***","decoy_key":"***"}`},
		{`value:"{\\\"server_key\\\":\\\"abc=\\\"}"`, `value:"{\\\"server_key\\\":\\\"***\\\"}"`},
		{"password: correct horse, \"x\"\nrack: a", "password: ***\nrack: a"},
		{"password: >-\n  correct\n  horse\nrack: a", "password: ***\nrack: a"},
		{"password: 'it''s mine'", "password: '***'"},
		{`etcd-user: "root:correct horse"`, `etcd-user: "root:***"`},
		{"msg=login password=;a&b,c]d rack=a", "msg=login password=*** rack=a"},
		{"http://root:a@b'c@10.0.0.1:2379", "http://root:***@10.0.0.1:2379"},
		{redactVariable("RAFTSMAN_PASSWORD='a' b\nc"), "RAFTSMAN_PASSWORD=***"},
		{redactVariable("ETCDCTL_USER=root:a\nb"), "ETCDCTL_USER=root:***"},
		{redactVariable("RAFTSMAN_JOIN_TOKEN_FILE=/a b"), "RAFTSMAN_JOIN_TOKEN_FILE=/a b"},
		{"nothing to hide: 10.0.0.1:8080", "nothing to hide: 10.0.0.1:8080"},
	} {
		if got := string(redact([]byte(tc.text))); got != tc.want {
			t.Errorf("of %q: got %q, want %q", tc.text, got, tc.want)
		}
	}
}
