package main

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"

	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.uber.org/zap"
)

// A line of `libraft-etcd --record`. The command is a `libraft::store::Command`, as serde writes
// it. Only what etcd's workloads cause is declared here.
type record struct {
	Index   uint64
	Lease   int64
	Command struct {
		Txn *struct {
			Txn struct {
				Compares        []compare
				Then, Otherwise []operation
			}
		}
		Revoke, Compact   *int64
		Grant, Form, Tick *struct{}
	}
}

type compare struct {
	Key      []byte
	Relation string
	Target   struct{ ModRevision, Version *int64 }
}

type operation struct {
	Get *struct{ Range struct{ Key []byte } }
	Put *struct {
		Key, Value []byte
		Lease      int64
	}
	Delete *struct{ Key []byte }
}

// committedRequests returns the log of a cluster whose members have ended, in the model's terms.
func committedRequests(c *cluster) (requests []model.EtcdRequest) {
	if c.system == etcd {
		var directories []string
		for _, m := range c.members {
			directories = append(directories, m.directory)
		}
		return value(report.PersistedRequests(zap.NewNop(), directories))
	}
	lines := mergeRecords(c.members)
	for _, index := range slices.Sorted(maps.Keys(lines)) {
		var r record
		must(json.Unmarshal([]byte(lines[index]), &r))
		if r.Command.Form != nil || r.Command.Tick != nil {
			continue
		}
		request, ok := r.toRequest()
		if !ok {
			fatal("etcd's model has no such request: %s", lines[index])
		}
		requests = append(requests, request)
	}
	return requests
}

func mergeRecords(members []*member) map[uint64]string {
	lines := map[uint64]string{}
	for _, m := range members {
		for line := range strings.SplitSeq(string(value(os.ReadFile(m.directory+".commands"))), "\n") {
			// The member may have been killed while it wrote the line.
			if !json.Valid([]byte(line)) {
				continue
			}
			var r struct{ Index uint64 }
			must(json.Unmarshal([]byte(line), &r))
			if other, exists := lines[r.Index]; exists && other != line {
				fatal("two commands were applied at one index: %s and %s", other, line)
			}
			lines[r.Index] = line
		}
	}
	return lines
}

// receivedAsSnapshot counts the commands that members have passed without applying them.
func receivedAsSnapshot(c *cluster) (count int) {
	all := mergeRecords(c.members)
	for _, m := range c.members {
		own := mergeRecords([]*member{m})
		last := slices.Max(slices.Collect(maps.Keys(own)))
		for index := range all {
			if _, isApplied := own[index]; !isApplied && index < last {
				count++
			}
		}
	}
	return count
}

func (r record) toRequest() (request model.EtcdRequest, ok bool) {
	switch command := r.Command; {
	case command.Grant != nil:
		request.Type, request.LeaseGrant = model.LeaseGrant, &model.LeaseGrantRequest{LeaseID: r.Lease}
	case command.Revoke != nil:
		request.Type = model.LeaseRevoke
		request.LeaseRevoke = &model.LeaseRevokeRequest{LeaseID: *command.Revoke}
	case command.Compact != nil:
		request.Type, request.Compact = model.Compact, &model.CompactRequest{Revision: *command.Compact}
	case command.Txn != nil:
		conditions, ok1 := convert(command.Txn.Txn.Compares, compare.toCondition)
		then, ok2 := convert(command.Txn.Txn.Then, operation.toModel)
		otherwise, ok3 := convert(command.Txn.Txn.Otherwise, operation.toModel)
		txn := model.TxnRequest{
			Conditions: conditions, OperationsOnSuccess: then, OperationsOnFailure: otherwise}
		return model.EtcdRequest{Type: model.Txn, Txn: &txn}, ok1 && ok2 && ok3
	}
	return request, request.Type != ""
}

func (c compare) toCondition() (model.EtcdCondition, bool) {
	condition := model.EtcdCondition{Key: string(c.Key)}
	switch {
	case c.Target.ModRevision != nil:
		condition.ExpectedRevision = *c.Target.ModRevision
	case c.Target.Version != nil:
		condition.ExpectedVersion = *c.Target.Version
	default:
		return condition, false
	}
	return condition, c.Relation == "Equal"
}

func (o operation) toModel() (converted model.EtcdOperation, ok bool) {
	switch {
	case o.Get != nil && o.Get.Range.Key != nil:
		converted.Type, converted.Range.Start = model.RangeOperation, string(o.Get.Range.Key)
	case o.Put != nil:
		converted.Type = model.PutOperation
		converted.Put = model.PutOptions{Key: string(o.Put.Key), LeaseID: o.Put.Lease,
			Value: model.ToValueOrHash(string(o.Put.Value))}
	case o.Delete != nil && o.Delete.Key != nil:
		converted.Type, converted.Delete.Key = model.DeleteOperation, string(o.Delete.Key)
	}
	return converted, converted.Type != ""
}

func convert[From, To any](all []From, one func(From) (To, bool)) (converted []To, ok bool) {
	for _, from := range all {
		to, ok := one(from)
		if !ok {
			return nil, false
		}
		converted = append(converted, to)
	}
	return converted, true
}
