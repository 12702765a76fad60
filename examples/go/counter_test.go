package main

import (
	"context"
	"errors"
	"net"
	"net/http/httptest"
	"testing"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func cluster(t *testing.T) []Config {
	members, configs := make([]string, 3), make([]Config, 3)
	for i := range members {
		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		defer listener.Close()
		members[i] = listener.Addr().String()
		configs[i] = Config{NodeID: uint64(i + 1), Directory: t.TempDir(), Members: members}
	}
	return configs
}

func TestAMemberThatWasDownCatchesUpFromASnapshot(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	configs := cluster(t)
	one, two, three := must(Open(configs[0])), must(Open(configs[1])), must(Open(configs[2]))
	defer two.Close()
	must(three.Add(ctx, -7))
	three.Close()
	for i := 0; i < 500; i++ {
		must(one.Add(ctx, 2))
	}
	one.Close()
	three = must(Open(configs[2]))
	defer three.Close()
	if value := must(three.Value(ctx)); value != 993 {
		t.Fatalf("the counter is %d", value)
	}
	response := httptest.NewRecorder()
	three.ServeHTTP(response, httptest.NewRequest("POST", "/?amount=7", nil).WithContext(ctx))
	if response.Body.String() != "1000\n" {
		t.Fatalf("the answer is %q", response.Body)
	}
}

func TestWithoutAQuorumACallEndsWithItsContext(t *testing.T) {
	alone := must(Open(cluster(t)[0]))
	defer alone.Close()
	brief, stop := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer stop()
	cancelled, cancel := context.WithCancel(context.Background())
	cancel()
	for code, ctx := range map[string]context.Context{"TIMEOUT": brief, "CANCELLED": cancelled} {
		var failure *Error
		if _, err := alone.Value(ctx); !errors.As(err, &failure) || failure.Code != code {
			t.Fatalf("expected %s, got %v", code, err)
		}
	}
}
