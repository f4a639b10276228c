//go:build !linux

package raftnet

import "net"

func loadOf(net.Conn) laneLoad { return laneLoad{} }
