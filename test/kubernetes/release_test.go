//go:build kubernetes

package kubernetes

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

const (
	chart       = "../../deploy/helm/raftsman"
	releaseName = "raftsman"
	localValues = "--set=image.repository=localhost/raftsman,image.tag=old,antiAffinity=preferred"
	timeout     = 5 * time.Minute // of each command and each wait
)

// release is one installation of the chart, in a namespace of its own.
type release struct {
	t         *testing.T
	namespace string
	replicas  int
	chartTest func() // runs the chart's test pod

	// connect sets these once, so a later change of the CA, the password or the cluster id fails the test.
	login     []kgo.Opt
	roots     *x509.CertPool
	password  string
	clusterID string
	producers []*producer
}

// newRelease creates a namespace that enforces the restricted Pod Security profile.
func newRelease(t *testing.T) *release {
	if os.Getenv("KUBE_STATE") == "" {
		t.Fatal("this test must not use your own Kubernetes; run 'make test-kubernetes'")
	}
	t.Parallel()
	r := &release{t: t, namespace: strings.ToLower(t.Name()), replicas: 3}
	r.chartTest = func() { r.helm("test", releaseName) }
	r.kubectl("create", "namespace", r.namespace)
	r.kubectl("label", "namespace", r.namespace, "pod-security.kubernetes.io/enforce=restricted")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(r.kubectl("get", "pods,jobs,pvc", "-owide"))
		}
		r.kubectl("delete", "namespace", r.namespace, "--wait=false")
	})
	return r
}

// install installs the chart with its default values, and starts the producers.
func install(t *testing.T) *release {
	r := newRelease(t)
	began := time.Now()
	r.helm("install", releaseName, chart, localValues, "--wait")
	t.Logf("helm install took %v", time.Since(began).Round(time.Second))
	r.chartTest()
	r.connect()
	return r
}

func (r *release) upgrade(value string) {
	r.t.Helper()
	r.helm("upgrade", releaseName, chart, "--reuse-values", "--set", value)
}

func podName(ordinal int) string { return fmt.Sprint(releaseName, "-", ordinal) }

// evict returns when the eviction was accepted and the pod is gone.
func (r *release) evict(pod string) {
	r.t.Helper()
	id := r.get("pod/"+pod, "{.metadata.uid}")
	r.await("the eviction of "+pod, func(context.Context) error {
		eviction := fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, pod)
		_, err := r.run(eviction, "kubectl", "create", "-f-", "--raw", "/api/v1/namespaces/"+r.namespace+"/pods/"+pod+"/eviction")
		return err
	})
	r.await("the end of "+pod, func(context.Context) error {
		if slices.Contains(r.podIDs(), id) {
			return fmt.Errorf("pod %s still exists", id)
		}
		return nil
	})
}

// awaitPods waits until exactly the wanted pods exist, and all are current and ready. None may have crashed.
func (r *release) awaitPods() {
	r.t.Helper()
	r.kubectl("rollout", "status", "statefulset/"+releaseName)
	r.await("ready pods", func(context.Context) error {
		if ready := r.podFields(".status.containerStatuses[0].ready"); len(ready) != r.replicas || slices.Contains(ready, "false") {
			return fmt.Errorf("readiness is %v", ready)
		}
		return nil
	})
	for ordinal, restarts := range r.podFields(".status.containerStatuses[0].restartCount") {
		if restarts != "0" {
			r.t.Errorf("the container of %s restarted %s times", podName(ordinal), restarts)
		}
	}
}

// podFields returns a field of each pod of the StatefulSet.
func (r *release) podFields(path string) []string {
	r.t.Helper()
	return strings.Fields(r.kubectl("get", "pods", "--selector=statefulset.kubernetes.io/pod-name", "-ojsonpath={.items[*]"+path+"}"))
}

func (r *release) podIDs() []string { return r.podFields(".metadata.uid") }

// requireReplaced checks how many pods of an earlier call of podIDs are gone.
func (r *release) requireReplaced(before []string, want int) {
	r.t.Helper()
	now := r.podIDs()
	gone := slices.DeleteFunc(slices.Clone(before), func(id string) bool { return slices.Contains(now, id) })
	if len(gone) != want {
		r.t.Errorf("%d pods were replaced, want %d", len(gone), want)
	}
}

func (r *release) get(object, jsonPath string) string {
	r.t.Helper()
	return r.kubectl("get", object, "-ojsonpath="+jsonPath)
}

func (r *release) kubectl(args ...string) string {
	r.t.Helper()
	out, err := r.run("", "kubectl", args...)
	r.must(err)
	return out
}

func (r *release) helm(args ...string) string {
	r.t.Helper()
	out, err := r.run("", "helm", args...)
	r.must(err)
	return out
}

// run runs kubectl or helm in the release's namespace, and returns the standard output.
func (r *release) run(stdin, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, append(args, "--namespace", r.namespace)...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s%s", program, strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), nil
}

// await repeats an attempt of at most 10 s until it succeeds.
func (r *release) await(what string, attempt func(context.Context) error) {
	r.t.Helper()
	testwait.Wait{Limit: timeout, Costly: true}.For(r.t, what, func() error {
		ctx, cancel := context.WithTimeout(r.t.Context(), 10*time.Second)
		defer cancel()
		return attempt(ctx)
	})
}

func (r *release) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}
