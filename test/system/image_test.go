//go:build system

package system

import (
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"
)

// TestImageArchive compares the image that a release makes without Docker with that of
// Dockerfile.binary. A small file stands in for the program.
func TestImageArchive(t *testing.T) {
	t.Parallel()
	const built, loaded = "raftsman-archive-test:built", "raftsman-archive-test:loaded"
	t.Cleanup(func() { _ = exec.Command("docker", "rmi", built, loaded).Run() })
	mustRun(t, 3*time.Minute, "bash", "-euo", "pipefail", "-c", `dir=$0 arch=$1 built=$2 loaded=$3
		cd ../../deploy
		install -m 755 ../LICENSE "$dir/raftsman"
		docker build -q -t "$built" -f Dockerfile.binary "$dir"
		archive() { REVISION=unknown ./image.sh "$dir/raftsman" "$arch" dev "$loaded"; }
		archive >"$dir/image.tar"
		(umask 077 && archive) | cmp - "$dir/image.tar"
		docker load -i "$dir/image.tar"`, t.TempDir(), runtime.GOARCH, built, loaded)
	// The owner of the parent directories is left to the builder, and is not compared.
	describe := func(image string) string {
		return mustRun(t, 3*time.Minute, "bash", "-euo", "pipefail", "-c", `
			docker image inspect "$0" | jq -S '.[0] | .Os, .Architecture, (.Config | {Labels, Env, User, Volumes, ExposedPorts, Healthcheck, Entrypoint, Cmd, StopSignal})'
			container=$(docker create "$0")
			trap 'docker rm -v "$container" >/dev/null' EXIT
			docker export "$container" | tar -tv --numeric-owner | awk '$6 != "var/" && $6 != "var/lib/" {print $1, $2, $3, $6}'`, image)
	}
	if got, want := describe(loaded), describe(built); got != want || !strings.Contains(got, "var/lib/raftsman-client") {
		t.Errorf("deploy/image.sh gives\n%s\nand deploy/Dockerfile.binary\n%s", got, want)
	}
}
