package torture

import "net"

// canFindDialer says that dialerOf works on this system.
const canFindDialer = false

func dialerOf(net.Conn, map[int32]int) (int32, bool) { return 0, false }

func listensAt(int, string) bool { return false }
