package mirror

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

// Mirrors beyond the first maxMirrorLabels, by name, share one label.
const maxMirrorLabels, otherMirrorsLabel = 50, "(others)"

func metricDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("raftsman_mirror_"+name, help, append([]string{"mirror"}, labels...), nil)
}

var (
	partitionsDesc = metricDesc("partitions", "Mirrored partitions that this node leads, by state: starting, copying, stalled, paused, halted, sealed or promoted.", "state")
	lagOffsetsDesc = metricDesc("lag_offsets", "Offsets that this node has yet to copy, by phase: first_copy or following. Absent if the lag of any of its partitions is unknown.", "phase")
	lagSecondsDesc = metricDesc("lag_seconds", "Longest time since a partition that this node leads had all of the source's records, or began its first copy. Absent if any lag is unknown.", "phase")
	copiedDesc     = metricDesc("copied_bytes_total", "Bytes of batches that this node has copied from the source.")
	missedDesc     = metricDesc("missed_offsets", "Offsets that the source removed before they were copied, in the partitions that this node leads.")
	lateDesc       = metricDesc("late_offsets", "Offsets that the source has beyond the end of promoted partitions. Only the controller exports it.")
	errorsDesc     = metricDesc("errors", "Errors in the mirror's status, such as an unreachable source or a topic that cannot be created. Only the controller exports it.")

	lossDesc        = metricDesc("loss", "What a failover would lose now, by kind: records (in offsets), transactions, topics, group_offsets and group_settings (in groups), acls or unknown. Only the controller exports it.", "kind")
	lossSecondsDesc = metricDesc("loss_seconds", "How far the oldest records or group_offsets are behind the source. Only the controller exports it.", "kind")
	lossStuckDesc   = metricDesc("loss_stuck", "The part of raftsman_mirror_loss that a fault keeps from shrinking. Only the controller exports it.", "kind")
)

// Collector exports the metrics of a node's mirrors. It contacts nothing.
type Collector struct {
	Copies LocalCopies
	Latest func() []report.Mirror // Service.Latest
}

// Describe implements prometheus.Collector.
func (Collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{partitionsDesc, lagOffsetsDesc, lagSecondsDesc, copiedDesc, missedDesc, lateDesc, errorsDesc, lossDesc, lossSecondsDesc, lossStuckDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c Collector) Collect(ch chan<- prometheus.Metric) {
	for label, names := range byMirrorLabel(c.Copies.Mirrors(), func(name string) string { return name }) {
		var partitions []report.Partition
		var copied int64
		for _, name := range names {
			partitions, copied = append(partitions, c.Copies.Partitions(name)...), copied+c.Copies.CopiedBytes(name)
		}
		ch <- prometheus.MustNewConstMetric(copiedDesc, prometheus.CounterValue, float64(copied), label)
		exportStates(ch, label, partitions)
		exportLag(ch, label, partitions)
	}
	for label, mirrors := range byMirrorLabel(c.Latest(), func(m report.Mirror) string { return m.Name }) {
		var late, errs float64
		for _, m := range mirrors {
			sourceError, others := controllerErrors(m)
			if late, errs = late+float64(m.Late), errs+float64(len(others)); sourceError != "" {
				errs++
			}
		}
		ch <- prometheus.MustNewConstMetric(lateDesc, prometheus.GaugeValue, late, label)
		ch <- prometheus.MustNewConstMetric(errorsDesc, prometheus.GaugeValue, errs, label)
		exportLoss(ch, label, mirrors)
	}
}

func byMirrorLabel[M any](sorted []M, name func(M) string) map[string][]M {
	all := map[string][]M{}
	for i, m := range sorted {
		label := otherMirrorsLabel
		if i < maxMirrorLabels {
			label = name(m)
		}
		all[label] = append(all[label], m)
	}
	return all
}

func exportLoss(ch chan<- prometheus.Metric, label string, mirrors []report.Mirror) {
	all, stuck, seconds := map[report.LossKind]int64{}, map[report.LossKind]int64{}, map[report.LossKind]float64{}
	for _, m := range mirrors {
		for _, e := range m.Loss {
			all[e.Kind], seconds[e.Kind] = all[e.Kind]+e.Count, max(seconds[e.Kind], e.Seconds)
			if e.Stuck {
				stuck[e.Kind] += e.Count
			}
		}
	}
	for _, kind := range report.LossKinds() {
		ch <- prometheus.MustNewConstMetric(lossDesc, prometheus.GaugeValue, float64(all[kind]), label, string(kind))
		ch <- prometheus.MustNewConstMetric(lossStuckDesc, prometheus.GaugeValue, float64(stuck[kind]), label, string(kind))
		if kind == report.LostRecords || kind == report.LostOffsets {
			ch <- prometheus.MustNewConstMetric(lossSecondsDesc, prometheus.GaugeValue, seconds[kind], label, string(kind))
		}
	}
}

func exportStates(ch chan<- prometheus.Metric, label string, partitions []report.Partition) {
	states := map[report.State]float64{report.Starting: 0, report.Copying: 0, report.Stalled: 0, report.Paused: 0, report.Halted: 0, report.Sealed: 0, report.Promoted: 0}
	var missed int64
	for _, p := range partitions {
		states[p.State]++
		missed += p.Missed
	}
	for state, n := range states {
		ch <- prometheus.MustNewConstMetric(partitionsDesc, prometheus.GaugeValue, n, label, string(state))
	}
	ch <- prometheus.MustNewConstMetric(missedDesc, prometheus.GaugeValue, float64(missed), label)
}

func exportLag(ch chan<- prometheus.Metric, label string, partitions []report.Partition) {
	if slices.ContainsFunc(partitions, func(p report.Partition) bool { return p.Lag == nil && p.State != report.Promoted }) {
		return
	}
	offsets, seconds := map[string]int64{}, map[string]float64{}
	for _, p := range partitions {
		phase := "first_copy"
		if p.Synced {
			phase = "following"
		}
		if p.Lag != nil {
			offsets[phase], seconds[phase] = offsets[phase]+*p.Lag, max(seconds[phase], *p.LagSeconds)
		}
	}
	for phase, n := range offsets {
		ch <- prometheus.MustNewConstMetric(lagOffsetsDesc, prometheus.GaugeValue, float64(n), label, phase)
		ch <- prometheus.MustNewConstMetric(lagSecondsDesc, prometheus.GaugeValue, seconds[phase], label, phase)
	}
}
