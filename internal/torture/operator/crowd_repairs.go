//go:build simulation

package operator

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/torture"
)

// A replica clearly fits if one part in spareShare of the disk stays free above --min-free-disk.
const spareShare = 5

// judgeRepairs requires that what clearly fits is repaired, and that health accounts for the rest.
func (c *crowd) judgeRepairs(ctx context.Context) error {
	if err := c.await(ctx, c.findFitting); err != nil {
		return violates(whatFitsIsRepaired, err)
	}
	if c.findStranded(ctx) == nil {
		c.Record("crowd: all replicas have found room", "", nil)
		return nil
	}
	c.Record("crowd: replicas wait for space", "", nil)
	return violates(shortageIsTold, await(ctx, patience, c.findUntoldShortage))
}

var missingSpace = regexp.MustCompile(`([\d.]+) ?([KMG]i)?B of disk space is missing`)

// findUntoldShortage returns an error unless health gives a plausible figure: at least what the stranded replicas
// exceed all room by, and at most twice their final size.
func (c *crowd) findUntoldShortage(ctx context.Context) error {
	all, err := c.partitions(ctx, "")
	stranded := c.stranded(all)
	if err != nil || len(stranded) == 0 {
		return err
	}
	var report health.Report
	if err := c.Get(ctx, pick(c.rnd, c.staying()), "/health.json", &report); err != nil {
		return err
	}
	most := int64(otherBytes)
	for _, p := range stranded {
		most += 2 * c.finalBytes(p)
	}
	least := c.excessBytes(stranded)
	for _, f := range report.Findings {
		told, tells := parseMissingSpace(f.What)
		if !tells {
			continue
		}
		if told < least || told > most {
			return fmt.Errorf("between %s and %s are missing, but health says: %s", mebibytes(least), mebibytes(most), f.What)
		}
		return c.findSilentDecommission(ctx)
	}
	return fmt.Errorf("%d partitions are not repaired, among them %s, and health has only %+v", len(stranded), describePartition(stranded[0]), report.Findings)
}

func parseMissingSpace(text string) (bytes int64, ok bool) {
	found := missingSpace.FindStringSubmatch(text)
	if found == nil {
		return 0, false
	}
	number, err := strconv.ParseFloat(found[1], 64)
	unit := map[string]float64{"": 1, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30}[found[2]]
	return int64(number * unit), err == nil
}

// excessBytes returns by how much one replica of each partition exceeds the room of all nodes that stay.
func (c *crowd) excessBytes(partitions []health.Partition) (excess int64) {
	for _, p := range partitions {
		excess += c.presentBytes(p)
	}
	for _, n := range c.staying() {
		space := c.crowded.Space(n)
		excess -= max(space.Free-space.MinFree, 0)
	}
	return excess
}

// judgeDecommissionStart requires that a decommission whose replicas clearly do not fit says so at once.
func (c *crowd) judgeDecommissionStart(ctx context.Context) error {
	all, err := c.partitions(ctx, "")
	if err != nil || c.excessBytes(c.stranded(all)) <= 0 {
		return err
	}
	c.Record("crowd: a decommission cannot finish", "", nil)
	return violates(shortageIsTold, await(ctx, noticeTime, c.findSilentDecommission))
}

// findSilentDecommission returns an error if a node is leaving, and its operation does not say that space is missing.
func (c *crowd) findSilentDecommission(ctx context.Context) error {
	if c.leaving == nil {
		return nil
	}
	op, err := c.decommission(ctx)
	if err == nil && !missingSpace.MatchString(op.Reason) {
		return fmt.Errorf("the replicas of %s do not fit, but %s", c.leaving, describeOperation(op))
	}
	return err
}

// stranded returns those partitions that have too few replicas in sync on the nodes that stay.
func (c *crowd) stranded(all []health.Partition) []health.Partition {
	return slices.DeleteFunc(slices.Clone(all), func(p health.Partition) bool { return len(c.lacking(p)) <= len(c.staying())-c.factor })
}

// lacking returns the nodes that stay, and have no replica of a partition in sync.
func (c *crowd) lacking(p health.Partition) []torture.Node {
	return slices.DeleteFunc(c.staying(), func(n torture.Node) bool { return slices.Contains(p.InSync, n.ID()) })
}

func (c *crowd) findStranded(ctx context.Context) error {
	all, err := c.partitions(ctx, "")
	if stranded := c.stranded(all); len(stranded) > 0 {
		return fmt.Errorf("%d partitions are not repaired, among them %s", len(stranded), describePartition(stranded[0]))
	}
	return err
}

// findFitting returns an error for a partition that lacks a replica, although a node clearly has room for one.
func (c *crowd) findFitting(ctx context.Context) error {
	all, err := c.partitions(ctx, "")
	if err != nil {
		return err
	}
	spare := map[torture.Node]int64{}
	for _, n := range c.staying() {
		spare[n] = c.spareBytes(n, all)
	}
	for _, p := range c.stranded(all) {
		for _, n := range c.lacking(p) {
			if needed := c.finalBytes(p); needed <= spare[n] {
				return fmt.Errorf("%s needs %s, and %s can spare %s", describePartition(p), mebibytes(needed), n, mebibytes(spare[n]))
			}
		}
	}
	return nil
}

// spareBytes returns what a node could clearly take, after its replicas have arrived and reached their final sizes.
func (c *crowd) spareBytes(n torture.Node, all []health.Partition) int64 {
	space := c.crowded.Space(n)
	spare := roomForRecords(space) - space.Size/spareShare
	for _, p := range all {
		if slices.Contains(p.Replicas, n.ID()) {
			spare -= c.finalBytes(p)
		}
		if slices.Contains(p.InSync, n.ID()) {
			spare += c.presentBytes(p)
		}
	}
	return spare
}

// presentBytes is 0 for a partition of the run's load.
func (c *crowd) presentBytes(p health.Partition) int64 {
	if t := c.ledger.topics[p.Topic]; t != nil {
		return t.bytes(p.Partition)
	}
	return 0
}

// finalBytes includes what retention.bytes lets a partition grow by.
func (c *crowd) finalBytes(p health.Partition) int64 {
	if p.Topic == c.limited.name {
		return c.retentionBytes + crowdSegmentBytes
	}
	return c.presentBytes(p)
}

func describePartition(p health.Partition) string {
	return fmt.Sprintf("%s (shard %d, replicas %v, in sync %v, moving: %t)", p.TP(), p.Shard, p.Replicas, p.InSync, p.Moving)
}
