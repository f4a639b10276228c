package tiering

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

func latency(d time.Duration) hook {
	return func(_ context.Context, _, _ string, do func() error) error { time.Sleep(d); return do() }
}

func TestCorruptObjectCostsOneSegment(t *testing.T) {
	for how, spoil := range map[string]func([]byte) []byte{
		"flipped":   func(b []byte) []byte { b[7] ^= 1; return b }, // an offset, which no batch's CRC covers
		"truncated": func(b []byte) []byte { return b[:len(b)-1] },
		"missing":   nil,
	} {
		for _, suffix := range []string{".log", ".index"} {
			t.Run(how+suffix, func(t *testing.T) {
				withRig(t, func(t *testing.T, r *rig) {
					r.produce(17, 150)
					r.settle()
					newest := r.segments()[3]
					name := rigPrefix + strings.TrimSuffix(newest.Log(), ".log") + suffix
					b, err := r.store.Get(t.Context(), name, 1<<20)
					if r.must(errors.Join(err, r.store.Delete(t.Context(), name))); spoil != nil {
						r.must(r.store.Store.Put(t.Context(), name, spoil(b)))
					}
					r.restart()
					r.produce(8, 150)
					r.settle()
					for offset := range r.state().Local {
						_, err := r.read(offset, 1000)
						if lost := offset >= newest.Base && offset < newest.Next; lost != (err != nil) || lost && !errors.Is(err, partition.ErrStorage) {
							t.Fatalf("offset %d: %v", offset, err)
						}
					}
					if p := r.service.Problems(); len(p) != 1 || !p[0].Lost || !strings.Contains(p[0].Err.Error(), name) {
						t.Errorf("problems %v, want one about %s", p, name)
					}
					r.deleteRecords(newest.Next)
					r.settle()
					if r.checkObjects(); len(r.service.Problems()) > 0 {
						t.Errorf("problems remain: %v", r.service.Problems())
					}
				})
			})
		}
	}
}

func TestDeletedRecordsLeaveTheCache(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(9, 150)
		r.settle()
		r.readAll(1 << 20)
		before := r.service.CacheBytes()
		r.deleteRecords(r.segments()[0].Next)
		if time.Sleep(2 * sweepInterval); r.service.CacheBytes() != before-minCharge {
			t.Errorf("the cache went from %d to %d bytes, want one chunk less", before, r.service.CacheBytes())
		}
	})
}

func TestSlowStore(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(8, 150)
		time.Sleep(time.Second)
		recent := time.Now().UnixMilli()
		r.produce(1, 150)
		r.settle()
		r.restart()
		r.store.set("a", latency(3*slowDownload+time.Microsecond)) // no download ends at the instant of a read
		if r.checkSearch(recent); r.store.count("get") > 0 {
			t.Error("a search for local records has asked the store")
		}
		if _, err := r.read(0, 1); !errors.Is(err, partition.ErrStorage) || len(r.service.Problems()) != 1 {
			t.Fatalf("%v, with problems %v", err, r.service.Problems())
		}
		r.await("the download", func() bool { _, err := r.read(0, 1); return err == nil })
		if r.store.count("get") > 2+maxRepeats || len(r.service.Problems()) > 0 {
			t.Errorf("%d index downloads, problems %v", r.store.count("get"), r.service.Problems())
		}
		r.await("an empty cache", func() bool { return r.service.CacheBytes() == 0 })
	})
}

func TestReadersOutnumberTheCache(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		const readers = 500
		for range 5 {
			r.produce(4*readers/5+1, 150)
			r.settle()
		}
		segments := r.segments()[:readers]
		r.store.set("a", func(ctx context.Context, op, name string, do func() error) error {
			if used := r.service.CacheBytes(); used > r.cacheBytes {
				t.Errorf("the cache holds %d bytes", used)
			}
			return latency(50*time.Millisecond)(ctx, op, name, do)
		})
		var all sync.WaitGroup
		for i, seg := range segments {
			all.Go(func() {
				for at := seg.Base; at < seg.Next; time.Sleep(time.Second) {
					var err error
					if at, err = r.read(at, 1); err != nil {
						t.Error(err)
					}
					if err != nil || i%5 == 0 { // some never return
						return
					}
				}
			})
		}
		if all.Wait(); r.store.count("range") > readers*5/4 {
			t.Errorf("%d downloads for %d readers", r.store.count("range"), readers)
		}
	})
}

func TestReadAhead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRig(t, 6<<20, 64<<20)
		r.produce(8*12+1, 500<<10) // eight segments of two chunks
		r.settle()
		r.restart()
		r.store.set("a", latency(100*time.Millisecond))
		var all sync.WaitGroup
		for offset := range int64(2) {
			all.Go(func() { _, _ = r.read(offset, 1) })
		}
		if all.Wait(); r.store.count("range") > 2 {
			t.Errorf("%d downloads for one batch", r.store.count("range"))
		}
		began := time.Now()
		r.readAll(1 << 20)
		if trips := time.Since(began) / (100 * time.Millisecond); trips > 10 || r.store.count("range") != 16 {
			t.Errorf("16 chunks took %d downloads, and the reader waited for %d round trips", r.store.count("range"), trips)
		}
	})
}

// TestSlowConsumerOfManyPartitions asks for more chunks than the cache holds, and pauses after each response.
// Each segment stands for a partition.
func TestSlowConsumerOfManyPartitions(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		const partitions = 250
		r.produce(4*partitions+1, 150)
		r.settle()
		for _, pause := range []time.Duration{time.Second, 8 * time.Second, 20 * time.Second} {
			r.restart()
			r.store.set("a", latency(50*time.Millisecond))
			unread, responses := r.segments(), 0
			for ; len(unread) > 0; time.Sleep(300 * time.Millisecond) {
				served := false
				for i, seg := range unread {
					got, err := r.p.Fetch(partition.Fetch{Offset: seg.Base, MinOne: true})
					if r.must(err); !got.Pending {
						unread[i].Base, served = got.Data.Next(), true
						got.Data.Release()
					}
				}
				if unread = slices.DeleteFunc(unread, func(s remote.Segment) bool { return s.Base == s.Next }); served {
					responses++
					time.Sleep(pause)
				}
			}
			downloads := r.store.count("range")
			if t.Logf("pauses of %v: %d downloads and %d responses", pause, downloads, responses); downloads > partitions*3/2 {
				t.Errorf("want about %d downloads", partitions)
			}
		}
	})
}

func TestScanReusesMemory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRig(t, 4<<20, 256<<20)
		r.produce(8*32+1, 500<<10) // 32 segments of one chunk
		r.settle()
		held, err := (&search{reader: r.service.reader, tier: r.p.Tier()}).await(t.Context(), 0)
		r.must(err)
		want := string(held)
		r.readAll(1 << 20)
		if used := r.service.CacheBytes(); used > keepBehind || string(held) != want {
			t.Errorf("%d bytes are cached; a chunk in use has changed: %t", used, string(held) != want)
		}
	})
}

// Simulated time passes only while everything waits, so a missing wake-up shows as a delay.
func TestReadersWaitOnlyForTheStore(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRig(t, 1000, minCharge/7*9) // the cache holds one chunk
		r.produce(13, 150)
		r.settle()
		r.store.set("a", only("range", latency(time.Millisecond)))
		began := time.Now()
		r.checkSearch(0)
		var all sync.WaitGroup
		for _, offset := range []int64{8, 16} {
			all.Go(func() { prints(t, offset+8, nil)(r.read(offset, 1000)) })
		}
		all.Wait()
		prints(t, 3*time.Millisecond, minCharge)(time.Since(began), r.service.CacheBytes())

		size := len(r.batches[0])
		prints(t, 4, nil)(r.read(1, 2*size))
		got, err := r.p.Fetch(partition.Fetch{Offset: 2, MaxBytes: size - 1})
		prints(t, seglog.Data{}, false, nil)(got.Data, got.Pending, err)
		all.Go(func() { prints(t, 16, nil)(r.read(8, 1000)) })
		synctest.Wait() // it waits for the memory of the partly read chunk
		prints(t, 8, nil)(r.read(4, 1000))
		all.Wait()
		prints(t, 5*time.Millisecond)(time.Since(began))

		time.Sleep(chunkLife - time.Second)
		prints(t, minCharge)(r.service.CacheBytes())
		r.must(r.p.Machine().Close())
		time.Sleep(sweepInterval + 1)
		prints(t, 0)(r.service.CacheBytes())
	})
}

func TestReadAheadGrowsWithWhatWasRead(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(4*12+1, 150)
		r.settle()
		r.store.set("a", nil)
		for offset, chunks := range []int{2, 3, 4, 5, 7, 8, 9, 10, 12, 12} { // four batches ahead for each one read
			_, err := r.read(2*int64(offset), 1)
			synctest.Wait()
			prints(t, nil, chunks, chunks*minCharge, chunks)(err, r.store.count("range"), r.service.CacheBytes(), r.service.sweepCache())
		}
	})
}

func TestFailedDownloadIsRepeatedAfterAPause(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(9, 150)
		r.settle()
		r.store.set("a", outage)
		read := func(after time.Duration, downloads int) {
			t.Helper()
			time.Sleep(after)
			_, err := r.read(0, 1)
			prints(t, true, downloads, 0)(errors.Is(err, partition.ErrStorage), r.store.count("range"), r.service.CacheBytes())
		}
		read(0, 1)
		read(failureLife-1, 1)
		read(1, 2)

		// A reader that returns late still gets its error. Without a reader, nothing is repeated.
		time.Sleep(failureLife)
		got, _ := r.p.Fetch(partition.Fetch{MinOne: true})
		read(leaseMax/2, 3)
		time.Sleep(outageLife)
		prints(t, true, 3, 0)(got.Pending, r.store.count("range"), r.service.sweepCache())
	})
}

func TestReadsOvertakenByTheLogStart(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(9, 150)
		r.settle()
		r.restart()
		tier := r.p.Tier()
		for _, op := range []string{"get", "range"} { // a client's timeout is no problem of the store
			r.store.set("a", only(op, latency(time.Second)))
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			_, _, err := r.service.FindTimestamp(ctx, tier, 0)
			cancel()
			prints(t, true, "[]")(errors.Is(err, context.DeadlineExceeded), r.service.Problems())
		}
		found := make(chan int64)
		go func() {
			offset, _, _ := r.service.FindTimestamp(t.Context(), tier, 0)
			found <- offset
		}()
		synctest.Wait()
		r.deleteRecords(9)
		r.service.Schedule(tier)
		prints(t, 9, "[]")(<-found, r.service.Problems())
		for _, offset := range []int64{8, 16} {
			_, err := r.service.catalog.of(tier).locate(t.Context(), r.state(), offset)
			prints(t, partition.ErrOutOfRange)(err)
		}
	})
}
