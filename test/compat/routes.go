package compat

import (
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/protobuf/types/descriptorpb"
)

// Route is a method and a path pattern that a version may serve.
type Route struct {
	Method, Path string
	// Input lists the fields of the request message of a procedure without side effects.
	Input []string
}

func (r Route) String() string { return r.Method + " " + r.Path }

// standardProcedures are defined by gRPC, and their handlers by a library.
var standardProcedures = []string{
	"/grpc.health.v1.Health/Check",
	"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
	"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
}

// Routes returns every pattern that is registered with an http.ServeMux and every Connect
// procedure. They are candidates: only a request shows which listener serves which.
func (s *Source) Routes() ([]Route, error) {
	var routes []Route
	for _, pattern := range s.Arguments("(*net/http.ServeMux).Handle", "(*net/http.ServeMux).HandleFunc") {
		method, path, ok := strings.Cut(pattern, " ")
		if !ok && strings.HasSuffix(pattern, "/") {
			continue // mounts another router
		} else if !ok {
			method, path = http.MethodGet, pattern
		}
		routes = append(routes, Route{Method: method, Path: path})
	}
	for _, path := range standardProcedures {
		routes = append(routes, Route{Method: http.MethodPost, Path: path})
	}
	files, err := s.Descriptors()
	fields := make(map[string][]string)
	for _, file := range files {
		for _, message := range file.MessageType {
			name := "." + file.GetPackage() + "." + message.GetName()
			for _, field := range message.Field {
				fields[name] = append(fields[name], field.GetName())
			}
		}
	}
	for _, file := range files {
		for _, service := range file.Service {
			for _, m := range service.Method {
				route := Route{Method: http.MethodPost, Path: fmt.Sprintf("/%s.%s/%s", file.GetPackage(), service.GetName(), m.GetName())}
				if m.GetOptions().GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS {
					route.Input = fields[m.GetInputType()]
					routes = append(routes, Route{Method: http.MethodGet, Path: route.Path})
				}
				routes = append(routes, route)
			}
		}
	}
	return routes, err
}

// Routed reports whether a response came from a handler of the requested route. Handlers
// report a missing topic or operation as JSON, while a router's 404 is plain text.
func Routed(status int, contentType string) bool {
	switch status {
	case http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return false
	case http.StatusNotFound:
		return strings.Contains(contentType, "json")
	}
	return true
}
