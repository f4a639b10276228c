// Package compat checks that a program which follows the manual of the previous release, the last one in
// releases.txt, keeps working with this build.
//
// Each check collects the same facts from the release and from this build, and reports those that only the
// release has. A difference passes if an upgrade step in the changelog names it. There is no other list of
// exceptions, and no stored list of names.
//
//   - TestCommands runs the commands in the console blocks of the release's README and manual. It compares
//     success and refusal, the fields of JSON, and what consume prints.
//   - TestExamples runs the release's examples of pkg/.
//   - TestNames compares the names that the release's reference shows.
//
// These have the build tag compat, and `make test-compat` runs them. planted.sh shows that they find breaks.
//
// # Blind spots
//
// The checks do not see:
//
//   - Commands that need other programs, hosts or files than the test's own, such as those for Kubernetes, S3,
//     discovery and gateways. Only their flags are compared.
//   - Tables, messages, defaults, the values in JSON, alerts and the chart's values.
//   - A finding, etcd key or field that is renamed, while another string in the code keeps its old name.
package compat
