package main

import (
	"context"
	"encoding/json"
	"log"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// join opens a session, and creates the member's key with its lease unless the key exists.
func join(client *clientv3.Client, start command, inbox <-chan command) {
	session, err := concurrency.NewSession(client)
	check(err)
	lease := clientv3.WithLease(session.Lease())
	isFree := clientv3.Compare(clientv3.CreateRevision(start.Lock), "=", 0)
	create := clientv3.OpPut(start.Lock, string(start.Metadata), lease)
	response, err := client.Txn(context.Background()).If(isFree).Then(create).Commit()
	check(err)
	if !response.Succeeded {
		log.Fatalf("the member %s already exists", start.Lock)
	}
	write(fields{"cell": start.Cell, "report": "started"})

	for next := <-inbox; next.Command == "setMetadata"; next = <-inbox {
		_, err := client.Put(context.Background(), start.Lock, string(next.Metadata), lease)
		check(err)
		write(fields{"cell": start.Cell, "report": "updated", "code": nil})
	}
	check(session.Close())
	write(fields{"cell": start.Cell, "report": "settled", "code": nil})
}

// view reads the keys of a prefix, and then watches them from the next revision.
func view(client *clientv3.Client, start command, stopped <-chan command) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		<-stopped
		cancel()
	}()
	report := func(change string, key, value []byte, token int64) {
		line := fields{"cell": start.Cell, "report": "change", "type": change, "lock": string(key), "token": token}
		if len(value) > 0 {
			line["metadata"] = json.RawMessage(value)
		}
		write(line)
	}

	listing, err := client.Get(ctx, start.Lock, clientv3.WithPrefix())
	check(err)
	for _, member := range listing.Kvs {
		report("added", member.Key, member.Value, member.CreateRevision)
	}
	responses := client.Watch(ctx, start.Lock, clientv3.WithPrefix(), clientv3.WithRev(listing.Header.Revision+1))
	write(fields{"cell": start.Cell, "report": "change", "type": "synced"})
	write(fields{"cell": start.Cell, "report": "viewing"})

	for response := range responses {
		for _, event := range response.Events {
			report(changeOf(event), event.Kv.Key, event.Kv.Value, event.Kv.CreateRevision)
		}
	}
	write(fields{"cell": start.Cell, "report": "settled", "code": nil})
}

func changeOf(event *clientv3.Event) string {
	switch {
	case event.IsCreate():
		return "added"
	case event.IsModify():
		return "changed"
	default:
		return "removed"
	}
}
