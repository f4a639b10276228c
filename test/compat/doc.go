// Package compat checks that the working tree still has everything that each commit in
// releases.txt had, and behaves as it did: exported Go API, commands, flags, settings, HTTP
// routes, JSON fields, metrics and etcd keys. Additions always pass.
//
// There is no stored list of names. Each guard extracts the same facts from a release and
// from the working tree, and reports those that only the release has. Facts come from two
// places:
//
//   - The binaries. The tests walk the command tree, and run the scripts in testdata and
//     the release's own examples against a cluster of each version.
//   - The source, for what the scripts never show: optional fields, metrics of faults and
//     rarely written keys. Declarations are matched by content, so internal packages,
//     files and types can be moved and renamed freely.
//
// The guards have the build tag compat and need build.sh and bin/raftsman; `make
// test-compat` runs all three. planted.sh checks that each guard detects a break.
//
// The source checks rely on two conventions: metric names are built from constants, and a function that
// builds an etcd key returns a prefix field followed by the rest of the key.
//
// # Scripts
//
// A case is one line of bash, with the helpers of testdata/functions.sh.
//
//	! COMMAND                   A release may refuse it. Any other case must succeed with the release.
//	{http1}, {kafka2}, {etcd}   These are the cluster's addresses. Commands use node 1 by default.
//	@since COMMIT               The following cases apply from this release on.
//	@examples [except] PATTERN  This runs the remaining examples that match, or all others.
//	@stop node 3                This and other steps are written in Go, in actions_test.go.
//
// TestBehaviour compares the exit code, the HTTP status and content type, JSON values, the text that
// consume, jq, grep or sort prints, the stored records and the changed etcd values. Any panic in the
// working tree fails it. Between cases it waits until operations have ended and the nodes have caught
// up with etcd, and it retries no case. Against 0.1.0, the working tree's commands get
// RAFTSMAN_COMPAT=1.
//
// The examples come from the release's --help, README and manual. rules_test.go skips or rewrites them.
// One that still has an address or an absolute path fails without being run, which catches mistakes but
// is no sandbox. A script starts only after its commands have identified the test's own cluster.
//
// # Blind spots
//
// The checks do not see:
//
//   - Behaviour that no case reaches, such as prompts, S3, Kubernetes, discovery, seeds and recovery from a lost
//     majority.
//   - Standard error, tables, most HTTP headers, the values of metrics and labels, and sizes that nodes publish with a
//     delay.
//   - An optional field or a fault's metric that is declared but never filled. That includes the etcd fields of running
//     operations, and the keys status-pages, frozen and security-restored.
//   - Exit code 0 of cluster health, while the cluster reports a slow disk or processor.
//   - A query parameter or variable that no case uses, if one place drops it while another still reads it.
package compat
