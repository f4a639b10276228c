package cluster

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

const assignmentInShard = `{"topic_id":"id","replicas":[{"node":1,"id":2,"incarnation":"i"}],"epoch":1,"generation":1,"fence":5,"shard":2,"slot":7}`

func FuzzDecodeInShard(f *testing.F) {
	f.Add([]byte(assignmentInShard))
	for _, edit := range [][2]string{
		{`"id",`, `"other",`}, {`"id",`, `"\u0069d",`}, {`"id",`, `"",`}, {`:7}`, `:07}`}, {`:7}`, `:0}`}, {`:7}`, `:4294967296}`}, {`:7}`, `:7} `},
		{`"epoch"`, `"topic_id":"id","epoch"`}, {`"shard":2,`, ``},
	} {
		f.Add([]byte(strings.Replace(assignmentInShard, edit[0], edit[1], 1)))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		for _, value := range [][]byte{value, bytes.Replace(value, []byte(`"id",`), []byte(`"next",`), 1)} {
			got, ok := decodeInShard(value)
			if want, err := decode(value, (*Assignment).check); ok && (err != nil || !reflect.DeepEqual(got, want)) {
				t.Errorf("%s is %+v, want %+v, %v", value, got, want, err)
			}
		}
	})
}

func exampleItems() map[string]item {
	value := []byte(assignmentInShard)
	return map[string]item{
		"assignments/t/0": {value: value, createRevision: 3, modRevision: 4}, "assignments/t/1": {value: value, gone: true},
		"assignments/t/2": {value: []byte("no JSON"), good: value}, `odd"key`: {value: value}, "topics/t": {value: []byte(`{"a":"<"}`), lease: 9},
	}
}

func TestViewIsEncodedAsByTheLibrary(t *testing.T) {
	dv, items := diskView{Format: diskFormat, Frozen: `,"keys":[`}, exampleItems()
	got, err := encodeView(dv, items)
	expect.NoError(t, err)
	for _, rel := range []string{"assignments/t/0", "assignments/t/1", "assignments/t/2", `odd"key`, "topics/t"} {
		dv.Keys = append(dv.Keys, diskKeyOf(rel, items[rel]))
	}
	var want bytes.Buffer
	enc := json.NewEncoder(&want)
	enc.SetEscapeHTML(false)
	expect.NoError(t, enc.Encode(dv))
	expect.That(string(got)).Is(t, want.String())

	read, quick := decodeAsWritten(vfs.Seal(got))
	if _, _, plain := cutAssignment(got[bytes.Index(got, []byte(keyField)):]); !quick || !plain || !reflect.DeepEqual(read, dv) {
		t.Errorf("it reads as %+v (%t, %t)", read, quick, plain)
	}
}

func FuzzDecodeView(f *testing.F) {
	for _, items := range []map[string]item{nil, exampleItems()} {
		data, err := encodeView(diskView{Format: diskFormat}, items)
		expect.NoError(f, err)
		f.Add(data)
		f.Add(vfs.Seal(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var want diskView
		got, ok := decodeAsWritten(data)
		if err := json.Unmarshal(data, &want); ok && (err != nil || !reflect.DeepEqual(got, want)) {
			t.Errorf("got %+v, want %+v, %v", got, want, err)
		}
	})
}
