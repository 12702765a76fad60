// A replicated counter with an HTTP interface, through cgo. It needs only libraft.h.
//
// After `make install`, run this in three terminals, with N from 1 to 3:
//
//	go run . -id N -http 127.0.0.1:800N -members 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//
// Then write to any member, and read from any other:
//
//	curl -d amount=5 127.0.0.1:8001
//	curl 127.0.0.1:8002
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
)

func main() {
	id := flag.Uint64("id", 1, "this node's position among the members, from 1")
	members := flag.String("members", "127.0.0.1:0", "the members' addresses, with commas")
	address := flag.String("http", "127.0.0.1:8001", "the address for clients")
	flag.Parse()
	config := Config{
		NodeID:     *id,
		Directory:  fmt.Sprint("counter-", *id),
		Members:    strings.Split(*members, ","),
		ClusterKey: os.Getenv("CLUSTER_KEY"),
	}
	if *id < 1 || *id > uint64(len(config.Members)) {
		log.Fatalf("-id must be from 1 to %d", len(config.Members))
	}
	counter, err := Open(config)
	if err != nil {
		log.Fatal(err)
	}
	go func() { log.Fatal(http.ListenAndServe(*address, counter)) }()

	interrupted, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	<-interrupted.Done()
	if err := counter.Close(); err != nil {
		log.Fatal(err)
	}
}

// ServeHTTP adds `amount` for a POST, and answers with the value.
func (c *Counter) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	var value int64
	amount, err := strconv.ParseInt(request.FormValue("amount"), 10, 64)
	if request.Method != http.MethodPost {
		value, err = c.Value(request.Context())
	} else if err == nil {
		value, err = c.Add(request.Context(), amount)
	}
	var failure *Error
	switch {
	case err == nil:
		fmt.Fprintln(response, value)
	case !errors.As(err, &failure):
		http.Error(response, "`amount` must be an integer", http.StatusBadRequest)
	case failure.OutcomeUnknown:
		// The client must not simply repeat this request.
		http.Error(response, err.Error(), http.StatusGatewayTimeout)
	default:
		http.Error(response, err.Error(), http.StatusServiceUnavailable)
	}
}
