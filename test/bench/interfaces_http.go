package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"net/http"

	connectrpc "connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/api/raftsman/v1/raftsmanv1connect"
)

// A Produce request has about as much as one of kcat's batches may have.
const requestBytes, requestRecords = 1 << 20, 10_000

// produceRequests have all records of the data set.
func (t *trial) produceRequests() (all []*v1.ProduceRequest) {
	size := 0
	for line := range bytes.Lines(t.set.files["lines"]) {
		if len(all) == 0 || size+len(line) > requestBytes || len(all[len(all)-1].Records) == requestRecords {
			all = append(all, &v1.ProduceRequest{Topic: t.way.topic()})
			size = 0
		}
		key, value, _ := bytes.Cut(bytes.TrimSpace(line), []byte("|"))
		last := all[len(all)-1]
		last.Records = append(last.Records, &v1.Record{KeyText: new(string(key)), ValueText: new(string(value))})
		size += len(line)
	}
	return all
}

// A jsonClient posts to a node, as a program does that has no generated code. It parses each response.
type jsonClient struct {
	http.Client
	base string
}

func (t *trial) jsonClient(gzip bool) *jsonClient {
	return &jsonClient{Client: http.Client{Transport: &http.Transport{DisableCompression: !gzip}}, base: "http://" + t.web}
}

func (c *jsonClient) post(ctx context.Context, path, contentType string, body []byte, read func(io.Reader) error) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.base+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", contentType)
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		said, _ := io.ReadAll(resp.Body) // the status says enough
		return fmt.Errorf("%s: %s: %.2000s", path, resp.Status, said)
	}
	return read(resp.Body)
}

func (c *jsonClient) call(ctx context.Context, path string, body []byte, into any) error {
	return c.post(ctx, path, "application/json", body, func(r io.Reader) error { return json.UnmarshalRead(r, into, trusted) })
}

// trusted spares a client the search for repeated names.
var trusted = jsontext.AllowDuplicateNames(true)

// recordsPage is a response with records, which are parsed and counted but not kept.
type recordsPage struct {
	Records []struct{}     `json:"records"`
	Written []struct{}     `json:"written"`
	Next    jsontext.Value `json:"next"`
	Error   jsontext.Value `json:"error"`
}

func produceJSON(ctx context.Context, t *trial) (timed, error) {
	var bodies [][]byte
	for _, req := range t.produceRequests() {
		body, err := protojson.Marshal(req)
		if err != nil {
			return nil, err
		}
		bodies = append(bodies, body)
	}
	client := t.jsonClient(false)
	return inProcess(t.set.count, func() (written int, _ error) {
		for _, body := range bodies {
			var page recordsPage
			if err := client.call(ctx, raftsmanv1connect.RecordServiceProduceProcedure, body, &page); err != nil {
				return 0, err
			}
			written += len(page.Written)
		}
		return written, nil
	}), nil
}

func fetchJSON(gzip bool) func(context.Context, *trial) (timed, error) {
	return func(ctx context.Context, t *trial) (timed, error) {
		client := t.jsonClient(gzip)
		return inProcess(t.set.count, func() (read int, _ error) {
			for next := jsontext.Value("{}"); read < t.set.count; {
				body := fmt.Appendf(nil, `{"topic":%q,"text":true,"maxRecords":%d,"position":{"offsets":{"offsets":%s}}}`, t.way.topic(), requestRecords, next)
				var page recordsPage
				if err := client.call(ctx, raftsmanv1connect.RecordServiceFetchProcedure, body, &page); err != nil || len(page.Records) == 0 {
					return read, err
				}
				read += len(page.Records)
				next = page.Next
			}
			return read, nil
		}), nil
	}
}

// consumeJSON speaks Connect's streaming protocol, in which a byte of flags and a length precede each message.
func consumeJSON(ctx context.Context, t *trial) (timed, error) {
	message := fmt.Sprintf(`{"topic":%q,"text":true,"untilEnd":true}`, t.way.topic())
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	return inProcess(t.set.count, func() (read int, _ error) {
		err := t.jsonClient(false).post(ctx, raftsmanv1connect.RecordServiceConsumeProcedure, "application/connect+json", body, func(r io.Reader) error {
			for head := [5]byte{}; head[0] == 0; {
				if _, err := io.ReadFull(r, head[:]); err != nil {
					return err
				}
				var page recordsPage
				if err := json.UnmarshalRead(io.LimitReader(r, int64(binary.BigEndian.Uint32(head[1:]))), &page, trusted); err != nil {
					return err
				}
				if page.Error != nil {
					return errors.New(page.Error.String())
				}
				read += len(page.Records)
			}
			return nil
		})
		return read, err
	}), nil
}

func (t *trial) grpcClient(opts ...connectrpc.ClientOption) raftsmanv1connect.RecordServiceClient {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	return raftsmanv1connect.NewRecordServiceClient(&http.Client{Transport: transport}, "http://"+t.web, append(opts, connectrpc.WithGRPC())...)
}

func produceGRPC(ctx context.Context, t *trial) (timed, error) {
	requests := t.produceRequests()
	client := t.grpcClient()
	return inProcess(t.set.count, func() (written int, _ error) {
		for _, req := range requests {
			resp, err := client.Produce(ctx, connectrpc.NewRequest(req))
			if err != nil {
				return 0, err
			}
			written += len(resp.Msg.Written)
		}
		return written, nil
	}), nil
}

func consumeGRPC(opts ...connectrpc.ClientOption) func(context.Context, *trial) (timed, error) {
	return func(ctx context.Context, t *trial) (timed, error) {
		return inProcess(t.set.count, func() (read int, _ error) {
			stream, err := t.grpcClient(opts...).Consume(ctx, connectrpc.NewRequest(&v1.ConsumeRequest{Topic: t.way.topic(), UntilEnd: true}))
			if err != nil {
				return 0, err
			}
			defer stream.Close()
			for stream.Receive() {
				read += len(stream.Msg().Records)
			}
			return read, stream.Err()
		}), nil
	}
}

// consoleSearch is a request of the console's page. One that has a filter must match no record, so that it reads all.
type consoleSearch struct {
	Topic  string `json:"topic"`
	Value  string `json:"value"`
	Field  string `json:"field"`
	Export string `json:"export"`
}

func searches(search consoleSearch) func(context.Context, *trial) (timed, error) {
	return func(ctx context.Context, t *trial) (timed, error) {
		search.Topic = t.way.topic()
		body, err := json.Marshal(search)
		if err != nil {
			return nil, err
		}
		return inProcess(t.set.count, func() (int, error) {
			var last struct {
				Scanned int    `json:"scanned"`
				End     string `json:"end"`
				Error   string `json:"error"`
			}
			err := t.jsonClient(false).post(ctx, "/api/dashboard/search", "application/json", body, func(r io.Reader) error {
				for events := jsontext.NewDecoder(r, trusted); last.End == ""; {
					if err := json.UnmarshalDecode(events, &last); err != nil {
						return err
					}
				}
				return nil
			})
			if err == nil && last.End != "complete" {
				err = fmt.Errorf("the search ended with %s: %s", last.End, last.Error)
			}
			return last.Scanned, err
		}), nil
	}
}
