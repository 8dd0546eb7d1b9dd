// This program is the adapter of etcd's client, with its default settings.
// ../../../reactions/subjects.ts describes the input and the output.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const retryDelay = 100 * time.Millisecond

type command struct {
	Cell      string
	Command   string
	Recipe    string
	Endpoint  string
	Endpoints []string
	Lock      string
	Metadata  json.RawMessage
}

type fields map[string]any

var (
	outputMutex sync.Mutex
	output      = json.NewEncoder(os.Stdout)
)

func main() {
	write(fields{"recipes": []string{"withLock", "revoke"}, "features": []string{"watch", "runInSession", "setMetadata", "view"}})
	sessions := map[string]*concurrency.Session{}
	inboxes := map[string]chan command{}
	input := json.NewDecoder(os.Stdin)
	for input.More() {
		var next command
		check(input.Decode(&next))
		if next.Command != "start" {
			inboxes[next.Cell] <- next
			continue
		}
		if sessions[next.Endpoint] == nil {
			sessions[next.Endpoint] = connect(next.Endpoints)
		}
		session := sessions[next.Endpoint]
		inbox := make(chan command, 1)
		inboxes[next.Cell] = inbox
		switch next.Recipe {
		case "withLock":
			go hold(session, next, inbox)
		case "revoke":
			go revoke(session.Client(), next)
		case "watch":
			go watch(session.Client(), next)
		case "runInSession":
			go join(session.Client(), next, inbox)
		case "view":
			go view(session.Client(), next, inbox)
		}
	}
}

func connect(endpoints []string) *concurrency.Session {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints})
	check(err)
	session, err := concurrency.NewSession(client)
	check(err)
	return session
}

func hold(session *concurrency.Session, start command, returned <-chan command) {
	mutex := concurrency.NewMutex(session, start.Lock)
	retry(mutex.Lock)
	write(fields{"cell": start.Cell, "report": "started"})
	select {
	case <-session.Done():
		write(fields{"cell": start.Cell, "report": "stopped"})
	case <-returned:
		retry(mutex.Unlock)
		write(fields{"cell": start.Cell, "report": "settled", "code": nil})
	}
}

// revoke ends the lease of the holder, whose key is the oldest one below the lock.
func revoke(client *clientv3.Client, start command) {
	holders, err := client.Get(context.Background(), start.Lock+"/", clientv3.WithFirstCreate()...)
	check(err)
	_, err = client.Revoke(context.Background(), clientv3.LeaseID(holders.Kvs[0].Lease))
	check(err)
	write(fields{"cell": start.Cell, "report": "settled", "code": nil})
}

func watch(client *clientv3.Client, start command) {
	options := []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithCreatedNotify()}
	for response := range client.Watch(context.Background(), start.Lock, options...) {
		if response.Created {
			write(fields{"cell": start.Cell, "report": "event", "type": "synced"})
		}
		for range response.Events {
			write(fields{"cell": start.Cell, "report": "event", "type": "granted"})
		}
	}
}

func retry(call func(context.Context) error) {
	for call(context.Background()) != nil {
		time.Sleep(retryDelay)
	}
}

func write(line fields) {
	outputMutex.Lock()
	defer outputMutex.Unlock()
	check(output.Encode(line))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
