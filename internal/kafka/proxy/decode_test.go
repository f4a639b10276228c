package proxy

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDecodedResponseOutlivesItsBuffer(t *testing.T) {
	sent := kmsg.NewPtrListTransactionsResponse()
	sent.UnknownTags.Set(1000, []byte("tagged"))
	body := sent.AppendTo(nil)
	got, err := decode(kmsg.NewPtrListTransactionsRequest(), body)
	if err != nil {
		t.Fatal(err)
	}
	clear(body)
	if !bytes.Equal(got.AppendTo(nil), sent.AppendTo(nil)) {
		t.Errorf("the response changed with its buffer: %+v", got)
	}
}
