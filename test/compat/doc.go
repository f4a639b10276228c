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
package compat
