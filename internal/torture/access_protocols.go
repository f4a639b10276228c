package torture

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/raftsman/raftsman/internal/client/profile"
)

// errRefused is a response that denies access.
var errRefused = errors.New("refused")

// portProtocol is a way to use a node's port. It works on a single connection, because a client library
// would reconnect and hide what became of it.
type portProtocol struct {
	name      string
	addr      func(*member) string
	nodesOnly bool                                                   // it has no passwords
	logIn     func(context.Context, net.Conn, profile.Profile) error // may be nil
	request   func(net.Conn, profile.Profile) error                  // returns nil if it was served
}

var protocols = []portProtocol{
	{name: "kafka", addr: func(m *member) string { return m.kafka }, logIn: scramLogin, request: requestMetadata},
	{name: "http", addr: (*member).HTTPAddr, request: httpRequest(http.MethodGet, "/nodes", "")},
	{name: "rpc", addr: (*member).HTTPAddr, request: httpRequest(http.MethodPost, "/raftsman.v1.TopicService/ListTopics", "{}")},
	{name: "peer", addr: func(m *member) string { return m.peer }, nodesOnly: true, request: greetPeer},
}

// kafkaExchange sends a request in version 1, which has no tagged fields.
func kafkaExchange(conn net.Conn, req kmsg.Request, resp kmsg.Response) error {
	req.SetVersion(1)
	resp.SetVersion(1)
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)); err != nil {
		return err
	}
	var header struct{ Size, CorrelationID int32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return err
	}
	body, err := io.ReadAll(io.LimitReader(conn, min(int64(header.Size)-4, 1<<20)))
	if err != nil {
		return err
	}
	return resp.ReadFrom(body)
}

func scramLogin(ctx context.Context, conn net.Conn, as profile.Profile) error {
	mechanism := scram.Auth{User: as.User, Pass: as.Password}.AsSha256Mechanism()
	var handshake kmsg.SASLHandshakeResponse
	if err := kafkaExchange(conn, &kmsg.SASLHandshakeRequest{Mechanism: mechanism.Name()}, &handshake); err != nil {
		return err
	}
	if err := kerr.ErrorForCode(handshake.ErrorCode); err != nil {
		return err
	}
	session, message, err := mechanism.Authenticate(ctx, "")
	for done := false; !done && err == nil; {
		var resp kmsg.SASLAuthenticateResponse
		if err := kafkaExchange(conn, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: message}, &resp); err != nil {
			return err
		}
		if resp.ErrorCode == kerr.SaslAuthenticationFailed.Code {
			return errRefused
		}
		done, message, err = session.Challenge(resp.SASLAuthBytes)
	}
	return err
}

func requestMetadata(conn net.Conn, _ profile.Profile) error {
	return kafkaExchange(conn, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}, new(kmsg.MetadataResponse))
}

func httpRequest(method, path, body string) func(net.Conn, profile.Profile) error {
	return func(conn net.Conn, as profile.Profile) error {
		req, err := http.NewRequest(method, "http://"+conn.RemoteAddr().String()+path, strings.NewReader(body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		if as.User != "" {
			req.SetBasicAuth(as.User, as.Password)
		}
		if err := req.Write(conn); err != nil {
			return err
		}
		resp, err := http.ReadResponse(bufio.NewReader(conn), req)
		if err != nil {
			return err
		}
		defer resp.Body.Close() // reads the rest, so that the connection can be used again
		switch resp.StatusCode {
		case http.StatusOK:
			return nil
		case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden: // the first for plaintext
			return fmt.Errorf("%w: %s", errRefused, resp.Status)
		}
		return errors.New(resp.Status)
	}
}

// greetPeer sends the handshake of node 9 of a cluster "c", so that it replaces no real node's
// connection. A node that answers it, if only to name its own cluster, has admitted the client.
func greetPeer(conn net.Conn, _ profile.Profile) error {
	const magic = "RSMN"
	hello := []byte(magic + "\x00\x01\x00\x01\x00\x0e" + "\x01c\x00\x00\x00\x09\x01i\x00\x00\x00\x01\x00\x00")
	if _, err := conn.Write(binary.BigEndian.AppendUint32(hello, crc32.Checksum(hello, crc32.MakeTable(crc32.Castagnoli)))); err != nil {
		return err
	}
	answer := make([]byte, len(magic))
	if _, err := io.ReadFull(conn, answer); err != nil {
		return err
	}
	if string(answer) != magic {
		return fmt.Errorf("unexpected answer %q", answer)
	}
	return nil
}
