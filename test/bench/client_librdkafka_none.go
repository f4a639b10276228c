//go:build !cgo

package main

// withC is empty: there was no C compiler.
var withC []system
