package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/objstore"
)

const (
	verifyIndexBytes = 4 << 20
	// Segments that are checked at a time, with and without their data. Each download holds one chunk.
	verifyDownloads, verifyProbes = 4, 16
	verifyTries, verifyPause      = 4, 200 * time.Millisecond
	// verifyMarkerTimeout bounds the test of the store, whose failure then stands for verifyOutage.
	verifyMarkerTimeout, verifyOutage = 15 * time.Second, time.Minute
)

// ErrDeleted says that a partition's topic was deleted, so that its objects may disappear.
var ErrDeleted = errors.New("the topic was deleted")

// VerifyOptions configure a Verifier.
type VerifyOptions struct {
	// SkipData checks indexes and lengths, and downloads no batches.
	SkipData bool
	// State returns a partition's state with every change that was committed before the call. It returns
	// ErrDeleted for a deleted topic, and the zero History for any other partition that does not exist.
	State func(ctx context.Context, topicID string, index int32) (remote.History, error)
	// Repair, if not nil, calls Service.Repair on a partition's leader.
	Repair func(ctx context.Context, topicID string, index int32, lost remote.Segment) error
	// Progress counts checked objects and downloaded bytes, and may wait. It is called concurrently.
	Progress func(ctx context.Context, objects, bytes int64) error
}

// A Verifier compares the store with the partitions' states. Its memory does not
// grow with the number of objects. It is not safe for concurrent use.
type Verifier struct {
	VerifyOptions
	catalog  *catalog // its own: the readers' cache would hide a lost index
	identity StoreIdentity

	outage   error
	outageOf string // the store's id
	outageAt time.Time
}

// NewVerifier returns a Verifier for one verification.
func (s *Service) NewVerifier(o VerifyOptions) *Verifier {
	return &Verifier{VerifyOptions: o, catalog: newCatalog(s.opts.Store, s.opts.ClusterID, verifyIndexBytes), identity: s.opts.Identity}
}

// A Loss is a missing or corrupt object that a partition needs.
type Loss struct {
	Object      string // its name in the store, or a pattern if that is unknown
	Missing     bool
	Err         error
	First, Next int64 // the offsets in [First, Next) cannot be read from the store
	Local       bool  // the replicas still have them
	Repaired    bool  // they were uploaded again
	RepairErr   error // why that failed

	segment remote.Segment
}

// inventory is a partition's objects, and its state as last fetched.
type inventory struct {
	*Verifier
	objects objects
	topicID string
	index   int32
	state   remote.History

	listedRun remote.Run
	listed    []remote.Segment // of listedRun, with a gap if its list is lost
}

func (v *Verifier) inventory(topicID string, index int32) *inventory {
	p := &inventory{Verifier: v, topicID: topicID, index: index}
	p.objects = v.catalog.partition(topicID, index, func() remote.History { return p.state })
	return p
}

func (p *inventory) refresh(ctx context.Context) (err error) {
	p.state, err = p.State(ctx, p.topicID, p.index)
	return err
}

// Check reports the losses among the objects that a partition needs. After an error, some are not verified.
func (v *Verifier) Check(ctx context.Context, topicID string, index int32, report func(Loss) error) error {
	p := v.inventory(topicID, index)
	if err := p.refresh(ctx); err != nil || p.state.End() == p.state.Start {
		return err
	}
	if err := v.checkStore(ctx, p.state.Store); err != nil {
		return err
	}
	// Repairs change the runs, so each is looked up in the latest state.
	for at, end := p.state.Start, p.state.End(); max(at, p.state.Start) < min(end, p.state.End()); {
		run := from(p.state.Runs, max(at, p.state.Start))[0]
		if err := p.checkRun(ctx, run, at, report); err != nil {
			return err
		}
		at = run.Next
	}
	return nil
}

// checkStore fails unless this node reads the store with the id. In any other, all objects would be missing.
func (v *Verifier) checkStore(ctx context.Context, id string) error {
	if v.catalog.store == nil {
		return errNoStore
	}
	if v.outage == nil || v.outageOf != id || time.Since(v.outageAt) > verifyOutage {
		ctx, cancel := context.WithTimeout(ctx, verifyMarkerTimeout)
		defer cancel()
		v.outage = retry(ctx, func() error { return v.identity.Verify(ctx, id) })
		v.outageOf, v.outageAt = id, time.Now()
	}
	return v.outage
}

// retry repeats a failing request. It returns a loss only after two equal ones, because a transfer can
// corrupt bytes too.
func retry(ctx context.Context, request func() error) error {
	var last string
	for try := 1; ; try++ {
		err := request()
		if err == nil || isLost(err) && err.Error() == last {
			return err
		}
		if last = err.Error(); try == verifyTries || !isLost(err) && pace.Sleep(ctx, verifyPause) != nil {
			return errors.New(last)
		}
	}
}

func (p *inventory) list(ctx context.Context, run remote.Run) (segments []remote.Segment, err error) {
	err = retry(ctx, func() (err error) {
		segments, err = p.objects.segments(ctx, run)
		return err
	})
	return segments, err
}

func (p *inventory) checkRun(ctx context.Context, run remote.Run, first int64, report func(Loss) error) error {
	segments, err := p.list(ctx, run)
	if err != nil {
		return err
	}
	atOnce := verifyDownloads
	if p.SkipData {
		atOnce = verifyProbes
	}
	for page := range slices.Chunk(from(segments, first), atOnce) {
		suspects := make([][]Loss, len(page))
		checks, checking := errgroup.WithContext(ctx)
		for i, seg := range page {
			if !p.state.Obsolete(seg.Extent) {
				checks.Go(func() (err error) {
					suspects[i], err = p.checkSegment(checking, seg)
					return err
				})
			}
		}
		failure := checks.Wait()
		for _, l := range slices.Concat(suspects...) {
			if err := p.confirm(ctx, l, report); err != nil {
				return err
			}
		}
		if failure != nil {
			return failure
		}
	}
	return nil
}

func (p *inventory) loss(seg remote.Segment, object string, err error) Loss {
	return Loss{Object: p.objects.prefix + object, Missing: errors.Is(err, fs.ErrNotExist), Err: err, First: seg.Base, Next: seg.Next, segment: seg}
}

// checkSegment returns at most one loss for each of a segment's objects.
func (p *inventory) checkSegment(ctx context.Context, seg remote.Segment) (suspects []Loss, err error) {
	if seg.IsGap() { // only its local part can be repaired
		local := min(max(seg.Base, p.state.Local), seg.Next)
		for _, part := range append(partOf(seg, seg.Base, local), partOf(seg, local, seg.Next)...) {
			_, err := p.objects.loadIndex(ctx, part)
			suspects = append(suspects, p.loss(part, fmt.Sprintf("%020d-*", part.Base), err))
		}
		return suspects, nil
	}
	var index remote.Index
	err = retry(ctx, func() (err error) {
		index, err = p.objects.loadIndex(ctx, seg)
		return err
	})
	if isLost(err) {
		suspects = append(suspects, p.loss(seg, seg.Index(), err))
	} else if err != nil {
		return nil, err
	}
	if err = retry(ctx, func() error { return p.objects.checkLength(ctx, seg) }); isLost(err) {
		suspects, err = append(suspects, p.loss(seg, seg.Log(), err)), nil
	} else if err == nil && !p.SkipData {
		var corrupt *Loss
		if corrupt, err = p.checkData(ctx, seg, index.Chunks); corrupt != nil {
			suspects = append(suspects, *corrupt)
		}
	}
	if err != nil {
		return suspects, err
	}
	return suspects, p.Progress(ctx, 2, int64(seg.IndexBytes))
}

// checkLength reads the last byte, and the one after it.
func (o objects) checkLength(ctx context.Context, seg remote.Segment) error {
	one := make([]byte, 1)
	err := o.store.ReadRange(ctx, o.prefix+seg.Log(), one, seg.Bytes-1)
	if err == nil {
		if err = o.store.ReadRange(ctx, o.prefix+seg.Log(), one, seg.Bytes); errors.Is(err, objstore.ErrTooShort) {
			return nil
		}
	}
	return o.explain(seg.Log(), cmp.Or(err, objstore.ErrTooLong))
}

// checkData returns a loss from the first to the last corrupt chunk, or nil.
func (p *inventory) checkData(ctx context.Context, seg remote.Segment, chunks []remote.Chunk) (corrupt *Loss, err error) {
	first, pos := seg.Base, int64(0)
	for _, c := range chunks {
		err := retry(ctx, func() error {
			_, err := p.objects.loadChunk(ctx, seg.Name, pos, c)
			return err
		})
		if isLost(err) {
			if corrupt == nil {
				corrupt = new(p.loss(seg, seg.Log(), err))
				corrupt.First = first
			}
			corrupt.Next = c.Next
		} else if err != nil {
			return corrupt, err
		}
		if err := p.Progress(ctx, 0, c.Bytes); err != nil {
			return corrupt, err
		}
		first, pos = c.Next, pos+c.Bytes
	}
	return corrupt, nil
}

// confirm reports a loss if the partition needs the object even now. A deletion follows the commit that
// gives its object up, so a state that is fetched after the failed read shows it.
func (p *inventory) confirm(ctx context.Context, l Loss, report func(Loss) error) error {
	named, err := p.namesNow(ctx, l.segment.Name)
	if err != nil || !named || p.state.Unfinished(l.segment.Name) || p.state.Obsolete(remote.Extent{Next: l.Next}) {
		return err
	}
	if err := p.checkStore(ctx, p.state.Store); err != nil {
		return err
	}
	l.First = max(l.First, p.state.Start)
	if l.Local = l.First >= p.state.Local; l.Local && p.Repair != nil {
		l.RepairErr = p.repair(ctx, l)
		l.Repaired = l.RepairErr == nil
	}
	return report(l)
}
