// Package servecmd has the commands that run servers: serve, gateway and dev, and their settings.
package servecmd
