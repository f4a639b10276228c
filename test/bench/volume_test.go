package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestVolumeFilesOfCgroupV2(t *testing.T) {
	v := &volume{dir: t.TempDir(), device: "8:1", unified: true}
	if err := v.limit(volumeLimits{3000, 125e6}); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile(filepath.Join(v.dir, "io.max")); string(got) != "8:1 wiops=3000 wbps=125000000" {
		t.Errorf("io.max is %q", got)
	}
	stat := "8:1 rbytes=1 wbytes=2 rios=3 wios=4 dbytes=0 dios=0\n8:16 rbytes=5 wbytes=6 rios=7 wios=8 dbytes=0 dios=0\n"
	if err := os.WriteFile(filepath.Join(v.dir, "io.stat"), []byte(stat), 0o644); err != nil {
		t.Fatal(err)
	}
	if operations, bytes, err := v.written(); operations != 4 || bytes != 2 || err != nil {
		t.Errorf("%d operations, %d bytes, %v", operations, bytes, err)
	}
}

func TestLimitedWorkloads(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("cgroups need root")
	}
	for workload, figure := range map[string]string{"limited:30": "volume_writes", "limited-commits:30": "volume_writes", "limited-compact:30": "compact_s", "limited-rebuild:30": "rebuild_s"} {
		t.Run(workload, func(t *testing.T) {
			cfg := short(t, "raftsman", workload)
			if r := oneRound(t.Context(), cfg, nil, cfg.chosen[0], cfg.systems[0]); r.Error != "" || r.Figures["p99_ms"] <= 0 || r.Figures[figure] <= 0 {
				t.Errorf("%+v", r)
			}
		})
	}
}
