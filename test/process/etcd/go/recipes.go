// Recipes tests mutual exclusion with etcd's own recipes, as a Go program would use them. Each client repeatedly enters
// the critical section and creates a file there, which must not exist on entry.
//
//	recipes ENDPOINT,... mutex|election FILE CLIENTS ROUNDS
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func main() {
	if len(os.Args) != 6 {
		fmt.Println("usage: recipes ENDPOINT,... mutex|election FILE CLIENTS ROUNDS")
		return
	}
	endpoints, recipe, file := strings.Split(os.Args[1], ","), os.Args[2], os.Args[3]
	clients, _ := strconv.Atoi(os.Args[4])
	rounds, _ := strconv.Atoi(os.Args[5])
	var group sync.WaitGroup
	for range clients {
		group.Go(func() {
			for done := 0; done < rounds; {
				if err := use(endpoints, recipe, file, rounds, &done); err != nil {
					// A client that loses its session starts a new one, as real programs do.
					fmt.Fprintln(os.Stderr, "again:", err)
					time.Sleep(100 * time.Millisecond)
				}
			}
		})
	}
	group.Wait()
	fmt.Println("done")
}

// use enters the critical section with one session, until `done` has reached the rounds.
func use(endpoints []string, recipe, file string, rounds int, done *int) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, DialTimeout: 10 * time.Second})
	if err != nil {
		return err
	}
	defer client.Close()
	session, err := concurrency.NewSession(client, concurrency.WithTTL(60))
	if err != nil {
		return err
	}
	defer session.Close()
	enter, leave := mutex(session)
	if recipe == "election" {
		enter, leave = election(session)
	}
	for ; *done < rounds; *done++ {
		if err := takeTurn(enter, leave, file); err != nil {
			return err
		}
	}
	return nil
}

func takeTurn(enter, leave step, file string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := enter(ctx); err != nil {
		return err
	}
	hold(file)
	return leave(ctx)
}

type step func(context.Context) error

func mutex(session *concurrency.Session) (step, step) {
	mutex := concurrency.NewMutex(session, "/recipes/mutex")
	return mutex.Lock, mutex.Unlock
}

func election(session *concurrency.Session) (step, step) {
	election := concurrency.NewElection(session, "/recipes/election")
	campaign := func(ctx context.Context) error { return election.Campaign(ctx, "me") }
	return campaign, election.Resign
}

// hold is the critical section.
func hold(file string) {
	held, err := os.OpenFile(file, os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		fmt.Println("two clients are in the critical section:", err)
		os.Exit(1)
	}
	held.Close()
	time.Sleep(5 * time.Millisecond)
	os.Remove(file)
	fmt.Println("held")
}
