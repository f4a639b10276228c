package rpc

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

func TestEveryProcedureHasARule(t *testing.T) {
	procedures := 0
	protoregistry.GlobalFiles.RangeFilesByPackage("raftsman.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			for service, j := file.Services().Get(i), 0; j < service.Methods().Len(); j++ {
				procedures++
				name := fmt.Sprintf("/%s/%s", service.FullName(), service.Methods().Get(j).Name())
				if r := rules[name]; r.topic == 0 && r.group == 0 && r.cluster == 0 && !r.listing {
					t.Errorf("%s has no rule that requires anything", name)
				}
			}
		}
		return true
	})
	if procedures != len(rules) {
		t.Errorf("%d procedures, and %d rules", procedures, len(rules))
	}
}
