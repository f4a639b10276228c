package harness

// OpensControl reports whether the first write on a connection between nodes without TLS opens the one for pings and
// reports. A fault that spares only those leaves a node in contact, while its new connections fail. The layout is
// that of the hello in package raftnet.
func OpensControl(hello []byte) bool {
	at := 10      // after the prelude
	for range 2 { // a string and a node id
		if at >= len(hello) {
			return false
		}
		at += 1 + int(hello[at]) + 4
	}
	return at < len(hello) && hello[at] == 0
}
