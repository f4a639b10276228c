// Package clitest has helpers for tests of commands.
package clitest
