package dashboard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/schema"
)

// describeQueue adds what only a share group has.
func (k *kafkaSide) describeQueue(ctx context.Context, g *GroupDetails) {
	configs := clientutil.GroupConfigs(ctx, k.client, []string{g.Name})[g.Name]
	if configs.Err != nil {
		g.NoSettings = "The settings cannot be read: " + configs.Err.Error()
	}
	for _, name := range slices.Sorted(maps.Keys(configs.Effective)) {
		if def, known := config.Group(name); known && config.ForShares(name) && def.Inert == "" {
			value := configs.Effective[name]
			_, own := configs.Own[name]
			g.Settings = append(g.Settings, newSetting(def, value, own))
		}
	}
	clientutil.AddShareReports(ctx, k.client, g.Name, g.Offsets)
}

// The search for a group's dead letters ends after this much.
const maxLetterBytes, maxLetterTime = 16 << 20, askTimeout / 2

// deadLetters returns a group's latest letters. Other groups may use the topic too, so it reads ever
// longer stretches backwards until each partition has yielded enough.
func (k *kafkaSide) deadLetters(ctx context.Context, topic, group string, count int, schemas *schema.Registry) (any, error) {
	s, err := k.openScan(ctx, &searchRequest{Topic: topic}, clientutil.Where{Kind: clientutil.ToEarliest})
	if err != nil {
		return nil, err
	}
	defer s.client.Close()
	// As in tail, a look-up of a schema outlasts the request.
	decoding, cancel := dial.WithTimeout(context.WithoutCancel(ctx), decodeTimeout)
	defer cancel()
	found, matches := &Tail{At: k.now().UnixMilli(), Records: []Record{}}, map[int32]int{}
	take := func(r *kgo.Record) bool {
		if slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == "__dlq.errors.group" && string(h.Value) == group }) {
			matches[r.Partition]++
			if i, _ := slices.BinarySearchFunc(found.Records, r, newerFirst); i < count {
				found.Records = slices.Insert(found.Records[:min(len(found.Records), count-1)], i, brief.record(decoding, &decodedRecord{Record: r, schemas: schemas}, new(filter)))
			}
		}
		return true
	}
	for size, deadline := int64(count), time.Now().Add(maxLetterTime); len(s.next) > 0; size = min(4*size, 1<<40) {
		for p := range s.next {
			s.next[p] = max(s.end[p]-size, s.first[p])
		}
		from := maps.Clone(s.next)
		if err := readStretches(ctx, s, found, deadline, take); err != nil {
			found.Cut = fmt.Sprintf("Some letters may be missing: %v.", err)
			break
		}
		s.end = from
		maps.DeleteFunc(s.next, func(p int32, _ int64) bool { return matches[p] >= count || from[p] == s.first[p] })
	}
	return found, nil
}

func newerFirst(a Record, b *kgo.Record) int {
	return cmp.Or(cmp.Compare(b.Timestamp.UnixMilli(), a.Time), cmp.Compare(b.Offset, a.Offset), cmp.Compare(a.Partition, b.Partition))
}

// readStretches reads each partition of a scan to its end, and counts the bytes in found.
func readStretches(ctx context.Context, s *scan, found *Tail, deadline time.Time, take func(*kgo.Record) bool) (err error) {
	for err == nil && len(s.unread()) > 0 {
		if found.bytes >= maxLetterBytes || time.Now().After(deadline) {
			return errors.New("only a part of the topic was searched")
		}
		err = s.read(ctx, take)
		if found.bytes += s.fetched; err == nil && s.fetched == 0 { // a download from tiered storage
			err = pace.Sleep(ctx, searchPause)
		}
	}
	return err
}
