package main

import (
	"fmt"
	"math"
	"os"
	"slices"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
)

// judgeForgeries shows that each check can fail. It changes one thing in a history that has passed,
// as a faulty server would have, and demands that the right check rejects it.
func judgeForgeries(workload string, sound history) {
	type result = validate.RobustnessResult
	forgeries := []struct {
		name       string
		forge      func(*history) bool
		isRejected func(result) bool
	}{
		{"a dropped event", dropEvent,
			func(r result) bool { return r.Watch.Status == validate.Failure }},
		{"a stale read", staleRead,
			func(r result) bool { return r.Linearization.Status == validate.Failure }},
		{"a wrong read of an old revision", wrongOldRead,
			func(r result) bool { return r.Serializable.Status == validate.Failure }},
		{"a history without the committed requests", dropCommitted,
			func(r result) bool { return r.Watch.Status == validate.Unknown }},
	}
	for _, forgery := range forgeries {
		name := fmt.Sprintf("%s workload, failing on purpose: %s is rejected", workload, forgery.name)
		forged := sound.clone()
		if !forgery.forge(&forged) {
			check(name, false, "the history has nothing to forge")
			continue
		}
		// The validators print the difference between two lists of events.
		stdout := os.Stdout
		os.Stdout = value(os.OpenFile(os.DevNull, os.O_WRONLY, 0))
		found := forged.validate(zap.NewNop())
		must(os.Stdout.Close())
		os.Stdout = stdout
		check(name, !hasPassed(found) && forgery.isRejected(found), "it was not")
		fmt.Printf("        %s\n", verdict(found))
	}
}

// clone copies all that a forgery changes.
func (h history) clone() history {
	h.reports = slices.Clone(h.reports)
	for i := range h.reports {
		r := &h.reports[i]
		r.KeyValue, r.Watch = slices.Clone(r.KeyValue), slices.Clone(r.Watch)
		for j := range r.Watch {
			r.Watch[j].Responses = slices.Clone(r.Watch[j].Responses)
		}
	}
	return h
}

// dropEvent removes one event between two others.
func dropEvent(h *history) bool {
	for _, r := range h.reports {
		for _, watch := range r.Watch {
			var filled []*model.WatchResponse
			for i := range watch.Responses {
				if len(watch.Responses[i].Events) > 0 {
					filled = append(filled, &watch.Responses[i])
				}
			}
			if len(filled) >= 3 {
				filled[1].Events = filled[1].Events[1:]
				return true
			}
		}
	}
	return false
}

// staleRead answers a linearizable read from the revision before a write that was acknowledged
// before the read began. It takes the earliest such read, which keeps the search short.
func staleRead(h *history) bool {
	firstWrite := porcupine.Operation{Return: math.MaxInt64}
	for _, operation := range h.answered() {
		request := operation.Input.(model.EtcdRequest)
		isWrite := request.Type == model.Txn && revisionOf(*operation) > 1
		if isWrite && operation.Return < firstWrite.Return {
			firstWrite = *operation
		}
	}
	for _, operation := range h.answered() {
		request := operation.Input.(model.EtcdRequest)
		if request.Type == model.Range && request.Range.Revision == 0 && operation.Call > firstWrite.Return {
			state := value(model.NewReplay(h.committed).StateForRevision(revisionOf(firstWrite) - 1))
			_, operation.Output = state.Step(request)
			return true
		}
	}
	return false
}

// wrongOldRead removes an item from a read of an old revision. Only the serializable check examines
// those, provided that the store had moved on before the read began.
func wrongOldRead(h *history) bool {
	for _, operation := range h.answered() {
		request := operation.Input.(model.EtcdRequest)
		response := operation.Output.(model.MaybeEtcdResponse)
		if request.Type != model.Range || request.Range.Revision == 0 || len(response.Range.KVs) == 0 {
			continue
		}
		if request.Range.Revision < response.Revision {
			response.Range = &model.RangeResponse{
				KVs: response.Range.KVs[1:], Count: response.Range.Count - 1}
			operation.Output = response
			return true
		}
	}
	return false
}

// Without them, the validators skip two checks, and report no error.
func dropCommitted(h *history) bool {
	h.committed = nil
	// Unknown outcomes are then not resolved, and the search would take long.
	h.reports = h.reports[:1]
	return true
}

// answered returns the successful operations in the order of their calls.
func (h history) answered() (operations []*porcupine.Operation) {
	for _, r := range h.reports {
		for i := range r.KeyValue {
			if r.KeyValue[i].Output.(model.MaybeEtcdResponse).Error == "" {
				operations = append(operations, &r.KeyValue[i])
			}
		}
	}
	slices.SortFunc(operations, func(a, b *porcupine.Operation) int { return int(a.Call - b.Call) })
	return operations
}

func revisionOf(operation porcupine.Operation) int64 {
	return operation.Output.(model.MaybeEtcdResponse).Revision
}
