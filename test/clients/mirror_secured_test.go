package clients

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

const firstPassword, secondPassword = "vT4-first-Qx9", "kW7-second-Zp2"

// securedLink is a mirror of three secured brokers, set up as in the manual's reference page.
type securedLink struct {
	link
	manual      page
	tools       *tools
	credentials string // the nodes' --mirror-credentials-dir
}

// TestMirrorSecuredKafka copies under load while brokers and nodes are killed, and then changes the
// source in every way that the mirror must follow or refuse to follow.
func TestMirrorSecuredKafka(t *testing.T) {
	onlyWithAll(t)
	l := startSecuredLink(t)
	stopLoad := l.startLoad()
	eventually(t, "the mirror's creation", func() error { // a cold JVM's first TLS handshakes can time out
		_, err := l.manual.try(l.to, "raftsman mirror create kafka --from kafka-1:9093,kafka-2:9093 --credentials kafka --acls")
		return err
	})
	l.step("kills", securedLink.killInTurn)
	stopLoad()
	l.step("records", securedLink.compareLoad)
	l.step("new topic", securedLink.followTopic)
	l.step("ACLs", securedLink.followACLs)
	l.step("password", securedLink.rotatePassword)
	l.step("recreated", securedLink.recreateTopic)
	l.step("truncated", securedLink.truncateTopic)
	l.step("secrets", securedLink.searchForPasswords)

	l.manual.run(l.to, `etcdctl put /raftsman/default/mirrors/kafka '{"promote":{"force":true}}'`)
	l.await("the promotion", func(m report.Mirror) bool { return m.State == "promoted" })
	l.to.produce("plain", 0, 1)
}

func startSecuredLink(t *testing.T) securedLink {
	from, addrs, ca := startSecuredKafka(t)
	l := securedLink{credentials: t.TempDir(), tools: startTools(t, from.Kafka)}
	l.link = link{t, "kafka", from, startCluster(t, "--mirror-credentials-dir", l.credentials)}
	l.manual = readPage(t, "reference/mirrors.md", "kafka-1:9093", addrs[0], "kafka-2:9093", addrs[1])
	l.writeCredentials("kafka.yaml", l.manual.block("yaml"))
	l.writeCredentials("kafka-ca.pem", string(ca))
	l.writeCredentials("kafka-password", firstPassword+"\n")
	l.setPassword(firstPassword)
	for _, rights := range l.manual.commands("kafka-acls.sh $ADMIN") {
		l.tools.does("kafka-acls" + strings.ReplaceAll(rights, "'", ""))
	}
	return l
}

// step runs a subtest on the shared clusters.
func (l securedLink) step(name string, run func(securedLink)) {
	l.t.Run(name, func(t *testing.T) {
		from, to := *l.from, *l.to
		from.t, to.t, l.manual.t, l.tools.t = t, t, t, t
		l.link = link{t, l.name, &from, &to}
		run(l)
	})
}

func (l securedLink) writeCredentials(name, text string) {
	check(l.t, os.WriteFile(filepath.Join(l.credentials, name), []byte(text), 0o600))
}

func (l securedLink) setPassword(password string) {
	altered, err := l.from.adm.AlterUserSCRAMs(l.t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: "mirror", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
	check(l.t, err, altered.Error())
}

// shows waits until a command's output has the text, or no longer has it.
func (l securedLink) shows(line, text string, want bool) {
	l.t.Helper()
	eventually(l.t, line, func() error {
		out, err := l.to.shell(line)
		return errors.Join(err, equal("the presence of "+text+" in "+out, strings.Contains(out, text), want))
	})
}

// followTopic adds a topic, a partition, a setting and a group, and raises the log start of idle partitions.
func (l securedLink) followTopic() {
	ctx := l.t.Context()
	l.from.newTopic("later", 1)
	l.from.produce("later", 0, 100)
	check(l.t, l.compare("later"))
	l.tools.does("kafka-topics --alter --topic later --partitions 2")
	l.tools.does("kafka-configs --alter --topic later --add-config retention.ms=123456789")
	l.shows("raftsman topic describe later -o json", "123456789", true)
	l.from.produce("later", 1, 100)
	check(l.t, l.compare("later"))

	var offsets kadm.Offsets
	offsets.AddOffset("later", 0, 37, -1)  // inside a batch
	offsets.AddOffset("later", 1, 100, -1) // the end
	deleted, err := l.from.adm.DeleteRecords(ctx, offsets)
	check(l.t, err, deleted.Error(), l.from.adm.CommitAllOffsets(ctx, "billing", offsets))
	eventually(l.t, "the log starts", func() error {
		starts, err := l.to.adm.ListStartOffsets(ctx, "later")
		return errors.Join(err, equal("the start of 0", starts["later"][0].Offset, 37), equal("the start of 1", starts["later"][1].Offset, 100))
	})
	l.awaitGroup("billing", report.GroupReady)
	committed, err := l.to.adm.FetchOffsets(ctx, "billing")
	check(l.t, err, equal("the group's position", committed.KOffsets(), offsets.KOffsets()))
}

func (l securedLink) followACLs() {
	const grant = " --allow-principal User:alice --operation Read --topic later"
	const list = "etcdctl get --prefix /raftsman/default/acls/" // an unsecured cluster refuses DescribeAcls
	l.tools.does("kafka-acls --add --allow-principal User:operator --operation Alter --cluster")
	l.tools.does("kafka-acls --add --deny-principal User:bob --operation Read --topic later")
	l.tools.does("kafka-acls --add" + grant)
	l.shows(list, "User:alice", true)
	l.shows(list, "User:operator", false)
	l.await("the missing user", func(m report.Mirror) bool {
		return slices.ContainsFunc(m.Findings, func(f report.Finding) bool { return strings.Contains(f.Subject+f.Message, "alice") })
	})
	l.tools.does("kafka-acls --remove --force" + grant)
	l.shows(list, "User:alice", false)
	l.shows(list, "User:bob", true)
}

// whilePaused makes a change that the mirror cannot watch, and after which it connects again.
func (l securedLink) whilePaused(change func()) {
	l.manual.run(l.to, `etcdctl put /raftsman/default/mirrors/kafka '{"paused":true}'`)
	l.await("the pause", allPaused)
	change()
	l.manual.run(l.to, `etcdctl put /raftsman/default/mirrors/kafka '{"paused":false}'`)
}

func (l securedLink) rotatePassword() {
	l.setPassword(secondPassword)
	l.whilePaused(func() { l.from.produce("plain", 0, 10) })
	l.await("a refused login", func(m report.Mirror) bool { return m.Lag == nil && m.States[report.Stalled] > 0 })
	l.writeCredentials("kafka-password", secondPassword+"\n")
	l.await("the new password to work", caughtUp)
	check(l.t, l.compare("plain"))
}

func (l securedLink) recreateTopic() {
	l.from.newTopic("orders", 1)
	l.from.produce("orders", 0, 10)
	check(l.t, l.compare("orders"))
	copied := l.to.contents("orders", kgo.ReadUncommitted())
	l.tools.does("kafka-topics --delete --topic orders")
	l.awaitHalt("orders", "deleted")
	l.from.newTopic("orders", 1)
	l.from.produce("orders", 0, 30)
	l.awaitHalt("orders", "recreated")
	check(l.t, sameContents(l.to.contents("orders", kgo.ReadUncommitted()), copied))

	l.manual.run(l.to, "raftsman topic delete orders --yes")
	check(l.t, l.compare("orders"))
}

// truncateTopic has Kafka elect a replica that lacks copied records, and write past the copy's end.
func (l securedLink) truncateTopic() {
	const topic = "truncated"
	leader, follower := l.from.Nodes[0], l.from.Nodes[1]
	l.tools.does("kafka-topics --create --topic truncated --replica-assignment 1:2 --config unclean.leader.election.enable=true")
	l.from.produce(topic, 0, 10)
	follower.Kill()
	l.from.produce(topic, 0, 10)
	check(l.t, l.compare(topic))
	copied := l.to.contents(topic, kgo.ReadUncommitted())
	l.whilePaused(func() {
		leader.Kill()
		follower.MustStart()
		check(l.t, equal("the end after the election", l.from.ends(topic)[topic+"/0"], 10))
		for range 3 { // one batch begins exactly at the copy's end
			l.from.produce(topic, 0, 10)
		}
	})
	l.awaitHalt(topic, "truncated")
	check(l.t, sameContents(l.to.contents(topic, kgo.ReadUncommitted()), copied))
	l.from.produce("plain", 0, 10)
	check(l.t, l.compare("plain"))
}

// searchForPasswords reads etcd's files with their history, the nodes' files and logs, and a debug bundle.
func (l securedLink) searchForPasswords() {
	l.to.writeFile("raftsman.yaml", "mirror-credentials-dir: "+l.credentials+"\n")
	_, err := l.to.shell("raftsman debug bundle --file bundle.tar.gz --config raftsman.yaml --log node-1.log")
	check(l.t, err)
	mentioned := map[string]bool{}
	files := os.DirFS(l.to.Dir)
	check(l.t, fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, _ error) error {
		data, _ := fs.ReadFile(files, name) // it may be a directory, or just removed
		if name == "bundle.tar.gz" {
			unpacked, err := gzip.NewReader(bytes.NewReader(data))
			check(l.t, err)
			data, err = io.ReadAll(unpacked)
			check(l.t, err)
		}
		if bytes.Contains(data, []byte(firstPassword)) || bytes.Contains(data, []byte(secondPassword)) {
			l.t.Errorf("%s contains a password", name)
		}
		if top, _, _ := strings.Cut(name, "/"); bytes.Contains(data, []byte("mirror")) {
			mentioned[top] = true
		}
		return nil
	}))
	if !mentioned["etcd-0"] || !mentioned["bundle.tar.gz"] || !mentioned["node-1.log"] && !mentioned["node-2.log"] {
		l.t.Errorf("the search proves nothing: it found the mirror only in %v", mentioned)
	}
}
