package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// counts are the nodes' steps since their start, by the name of the figure that gives them per second.
// Unlike CPU time, they depend little on the machine.
type counts map[string]float64

var (
	switchesField = regexp.MustCompile(`voluntary_ctxt_switches:\s*(\d+)`) // matches nonvoluntary too
	ioCallsField  = regexp.MustCompile(`sysc[rw]: (\d+)`)
	segmentsField = regexp.MustCompile(`data_segs_out:(\d+)`)
)

// addProcess adds a process's context switches, and its system calls that read or write.
func (c counts) addProcess(pid int) error {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	for _, path := range threads {
		if text, err := os.ReadFile(path); err == nil { // or the thread has ended
			c["switches_s"] += sumOf(switchesField, string(text))
		}
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	c["io_calls_s"] += sumOf(ioCallsField, string(text))
	return err
}

// addMetrics adds what a raftsman node counts itself.
func (c counts) addMetrics(metrics map[string]float64) {
	c["requests_s"] += metrics[`raftsman_kafka_requests_total{api="Produce"}`]
	c["fsyncs_s"] += metrics["raftsman_wal_fsyncs_total"]
	for name, value := range metrics {
		if strings.HasPrefix(name, "raftsman_raftnet_frames_total{") && strings.Contains(name, `"sent"`) {
			c["frames_s"] += value
		}
	}
}

// addPeerWrites adds the TCP segments with data between nodes. On a loopback, each write of up to 64 KiB is one.
func (c counts) addPeerWrites(ctx context.Context, ports []int) error {
	if len(ports) == 0 {
		return nil
	}
	var filter []string
	for _, port := range ports {
		filter = append(filter, fmt.Sprintf("sport = :%d or dport = :%[1]d", port))
	}
	sockets, err := output(ctx, "ss", "-Htin", strings.Join(filter, " or "))
	c["peer_writes_s"] += sumOf(segmentsField, sockets)
	return err
}

func sumOf(field *regexp.Regexp, text string) (sum float64) {
	for _, match := range field.FindAllStringSubmatch(text, -1) {
		n, _ := strconv.ParseFloat(match[1], 64)
		sum += n
	}
	return sum
}
