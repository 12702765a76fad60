package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	v3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// judgeProtocol tests what the example adds to the store and the other judges do not use. The
// control shows that the expectations are etcd's behaviour.
func judgeProtocol(judged system) {
	c := startCluster(judged, noOptions)
	defer c.close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	leader := c.leader()
	// The revisions 2 to 5.
	for _, put := range [][2]string{{"k/c", "1"}, {"k/a", "3"}, {"k/b", "2"}, {"k/c", "4"}} {
		value(leader.client.Put(ctx, put[0], put[1]))
	}
	judgeRanges(ctx, leader.client)
	judgeWatches(ctx, leader.client)
	judgeRangeStream(ctx, leader.client)
	judgeErrors(ctx, leader.client)
	if judged == libraft {
		judgeRefusals(ctx, leader.client)
	}

	watch := leader.client.Watch(v3.WithRequireLeader(ctx), "k/a", v3.WithCreatedNotify())
	<-watch
	for _, m := range c.others(leader) {
		m.kill()
	}
	response := <-watch
	checkError("a watch that requires a leader ends without one", response.Err(), rpctypes.ErrNoLeader)
	checkEqual("a serializable read needs no leader",
		describe(value(leader.client.Get(ctx, "k/a", v3.WithSerializable()))), "k/a=3 of 1")
}

func judgeRanges(ctx context.Context, client *v3.Client) {
	expect := func(name, expected string, options ...v3.OpOption) {
		options = append([]v3.OpOption{v3.WithPrefix()}, options...)
		checkEqual(name, describe(value(client.Get(ctx, "k/", options...))), expected)
	}
	expect("a limit leaves the count", "k/a=3 k/b=2 and more of 3", v3.WithLimit(2))
	expect("count_only returns no items", "of 3", v3.WithCountOnly())
	expect("a range is sorted before it is limited", "k/c=4 and more of 3",
		v3.WithSort(v3.SortByKey, v3.SortDescend), v3.WithLimit(1))
	expect("keys can be sorted by values that are not returned", "k/b= k/a= k/c= of 3",
		v3.WithSort(v3.SortByValue, v3.SortAscend), v3.WithKeysOnly())
	expect("a range is filtered before it is limited", "k/b=2 and more of 3",
		v3.WithMinModRev(4), v3.WithLimit(1))
	expect("filters combine", "k/a=3 of 3", v3.WithMaxCreateRev(3), v3.WithMaxModRev(4))
	expect("a range that ends before it starts is empty", "of 0", v3.WithRange("a"))

	holds := func(compare v3.Cmp) bool { return value(client.Txn(ctx).If(compare).Commit()).Succeeded }
	checkEqual("a version is greater than a negative number", fmt.Sprint(
		holds(v3.Compare(v3.Version("none"), ">", -1)), holds(v3.Compare(v3.Version("none"), "=", -1)),
	), "true false")
}

func judgeWatches(ctx context.Context, client *v3.Client) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream := value(pb.NewWatchClient(client.ActiveConnection()).Watch(ctx))
	create := func(request *pb.WatchCreateRequest) *pb.WatchResponse {
		must(stream.Send(&pb.WatchRequest{
			RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}))
		return value(stream.Recv())
	}
	noPuts := []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}
	created := create(&pb.WatchCreateRequest{Key: []byte("w"), WatchId: 7, Filters: noPuts})
	checkEqual("a client can choose the id of a watch", fmt.Sprint(created.WatchId), "7")
	checkEqual("an id that is in use is refused",
		create(&pb.WatchCreateRequest{Key: []byte("w"), WatchId: 7}).CancelReason,
		"mvcc: duplicate watch ID provided on the WatchStream")

	value(client.Put(ctx, "w", "1"))
	value(client.Delete(ctx, "w"))
	checkEqual("a filter omits puts", value(stream.Recv()).Events[0].Type.String(), "DELETE")
	last := value(client.Put(ctx, "unwatched", "1")).Header.Revision
	must(stream.Send(&pb.WatchRequest{
		RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}))
	progress := value(stream.Recv())
	checkEqual("progress covers the changes of other keys",
		fmt.Sprint(progress.WatchId, progress.Header.Revision), fmt.Sprint(-1, last))
}

func judgeRangeStream(ctx context.Context, client *v3.Client) {
	const count, size = 5, 1 << 20
	for i := range count {
		value(client.Put(ctx, fmt.Sprint("large/", i), strings.Repeat("v", size)))
	}
	stream := value(client.GetStream(ctx, "large/", v3.WithPrefix()))
	merged, bytes := value(v3.GetStreamToGetResponse(stream)), 0
	for _, kv := range merged.Kvs {
		bytes += len(kv.Value)
	}
	checkEqual("RangeStream returns a large range whole", fmt.Sprint(merged.Count, bytes),
		fmt.Sprint(count, count*size))
}

func judgeErrors(ctx context.Context, client *v3.Client) {
	_, err := client.Put(ctx, "", "v")
	checkError("an empty key", err, rpctypes.ErrEmptyKey)
	_, err = client.Txn(ctx).Then(v3.OpPut("k/a", "1"), v3.OpDelete("k/", v3.WithPrefix())).Commit()
	checkError("a key that is written twice", err, rpctypes.ErrDuplicateKey)
	var many []v3.Op
	for i := range 129 {
		many = append(many, v3.OpPut(fmt.Sprint(i), ""))
	}
	_, err = client.Txn(ctx).Then(many...).Commit()
	checkError("too many operations", err, rpctypes.ErrTooManyOps)
	_, err = client.Grant(ctx, 1<<40)
	checkError("too long a TTL", err, rpctypes.ErrLeaseTTLTooLarge)
	_, err = client.KeepAliveOnce(ctx, 7)
	checkError("the renewal of an unknown lease", err, rpctypes.ErrLeaseNotFound)
	_, err = client.Compact(ctx, 999)
	checkError("the compaction of a future revision", err, rpctypes.ErrFutureRev)
}

// judgeRefusals covers what etcd supports, and the example does not.
func judgeRefusals(ctx context.Context, client *v3.Client) {
	expect := func(what string, err error) {
		check(what+" is refused", status.Code(err) == codes.Unimplemented &&
			strings.Contains(err.Error(), "does not support"), fmt.Sprint(err))
	}
	_, err := client.Txn(ctx).Then(v3.OpTxn(nil, nil, nil)).Commit()
	expect("a nested transaction", err)
	_, err = client.Txn(ctx).If(v3.Compare(v3.Version("k/"), ">", 0).WithPrefix()).Commit()
	expect("a comparison of a range", err)
	_, err = client.Put(ctx, "k/a", "", v3.WithIgnoreValue())
	expect("ignore_value", err)
	_, err = pb.NewLeaseClient(client.ActiveConnection()).LeaseGrant(
		ctx, &pb.LeaseGrantRequest{ID: 7, TTL: 60})
	expect("a lease id of the client", err)
}

func checkError(name string, found, expected error) {
	check(fmt.Sprintf("%s: %v", name, expected), errors.Is(found, expected), fmt.Sprint(found))
}

func describe(response *v3.GetResponse) (text string) {
	for _, kv := range response.Kvs {
		text += fmt.Sprintf("%s=%s ", kv.Key, kv.Value)
	}
	if response.More {
		text += "and more "
	}
	return fmt.Sprint(text, "of ", response.Count)
}
