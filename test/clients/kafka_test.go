package clients

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

const kafkaSettings = `
process.roles=broker,controller
node.id=%[1]d
controller.listener.names=CONTROLLER
controller.quorum.voters=%[2]s
controller.quorum.fetch.timeout.ms=6000
controller.quorum.election.timeout.ms=3000
controller.quorum.request.timeout.ms=6000
initial.broker.registration.timeout.ms=300000
log.dirs=%[3]s
default.replication.factor=%[4]d
offsets.topic.replication.factor=%[4]d
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=%[4]d
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0
log.cleaner.dedupe.buffer.size=2000000
log.cleaner.backoff.ms=2000
log.index.size.max.bytes=65536
unclean.leader.election.interval.ms=1000
listeners=PLAINTEXT://%[5]s,CONTROLLER://127.0.0.1:%[6]d`

// kafkaSecurity continues the last line of kafkaSettings.
const kafkaSecurity = `,SASL_SSL://%s
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
ssl.keystore.type=PEM
ssl.keystore.location=%s
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
`

// startKafka starts one broker of Apache Kafka.
func startKafka(t *testing.T) *cluster {
	t.Helper()
	return startBrokers(t, "")
}

// startSecuredKafka starts three brokers, and returns their addresses with TLS, SCRAM and ACLs, and their
// certificate. The brokers and the cluster's own client use another listener, as a super user.
func startSecuredKafka(t *testing.T) (c *cluster, addrs []string, ca []byte) {
	t.Helper()
	ca, key := selfSigned(t)
	keystore := filepath.Join(t.TempDir(), "broker.pem")
	check(t, os.WriteFile(keystore, append(key, ca...), 0o600))
	var settings []string
	for i, port := range harness.Ports(t, 3) {
		addrs = append(addrs, fmt.Sprint("127.0.0.1:", port))
		settings = append(settings, fmt.Sprintf(kafkaSecurity, addrs[i], keystore))
	}
	return startBrokers(t, settings...), addrs, ca
}

// startBrokers starts a broker for each continuation of kafkaSettings. They are the cluster's nodes.
func startBrokers(t *testing.T, extra ...string) *cluster {
	t.Helper()
	n, jars := len(extra), need(t, kafkaJars)+"/*"
	c, p := newCluster(t), harness.Ports(t, 2*n)
	var voters []string
	for i := range n {
		c.Kafka = append(c.Kafka, fmt.Sprint("127.0.0.1:", p[i]))
		voters = append(voters, fmt.Sprintf("%d@127.0.0.1:%d", i+1, p[n+i]))
	}
	for i := range n {
		name := fmt.Sprint("kafka-", i+1)
		settings := c.writeFile(name+".properties",
			fmt.Sprintf(kafkaSettings, i+1, strings.Join(voters, ","), filepath.Join(c.Dir, name), n, c.Kafka[i], p[n+i])+extra[i])
		format := java(jars, "kafka.tools.StorageTool", "format", "--cluster-id", "bWlycm9yLXNvdXJjZS0wMQ", "--config", settings)
		if out, err := exec.CommandContext(t.Context(), format[0], format[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("format Kafka's storage: %v: %s", err, out)
		}
		c.Nodes = append(c.Nodes, c.Spawn(name, java(jars, "kafka.Kafka", settings)...))
	}
	c.openClients()
	c.awaitInSync()
	return c
}

// awaitInSync waits until each broker lists all brokers, and all replicas as in sync.
func (c *cluster) awaitInSync() {
	c.t.Helper()
	for i, broker := range c.cl.SeedBrokers() {
		eventually(c.t, c.Nodes[i].Name, func() error {
			c.Nodes[i].MustRun()
			m, err := kmsg.NewPtrMetadataRequest().RequestWith(c.t.Context(), broker)
			if err != nil {
				return err
			}
			for _, topic := range m.Topics {
				for _, p := range topic.Partitions {
					if len(p.ISR) < len(p.Replicas) {
						return fmt.Errorf("%s/%d is in sync on %v", *topic.Topic, p.Partition, p.ISR)
					}
				}
			}
			return equal("the number of brokers", len(m.Brokers), len(c.Nodes))
		})
	}
}

// selfSigned returns a certificate for 127.0.0.1 and its key, as PEM.
func selfSigned(t *testing.T) (cert, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "kafka"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
	}
	cert, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	check(t, err)
	key, err = x509.MarshalPKCS8PrivateKey(private)
	check(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}
