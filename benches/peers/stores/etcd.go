package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

type etcdStore struct{ client *clientv3.Client }

var valueText = string(value)

func dialEtcd(address string, config *tls.Config) (store, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + address}, TLS: config, Logger: zap.NewNop()})
	return &etcdStore{client}, err
}

func (s *etcdStore) write(ctx context.Context, key string) error {
	_, err := s.client.Put(ctx, key, valueText)
	return err
}

func (s *etcdStore) read(ctx context.Context, key string, isLinearizable bool) error {
	var options []clientv3.OpOption
	if !isLinearizable {
		options = append(options, clientv3.WithSerializable())
	}
	reply, err := s.client.Get(ctx, key, options...)
	if err == nil && len(reply.Kvs) == 0 {
		return errors.New("a key of the benchmark does not exist")
	}
	return err
}

func (s *etcdStore) isLeader(ctx context.Context) (bool, error) {
	status, err := s.client.Status(ctx, s.client.Endpoints()[0])
	if err != nil {
		return false, err
	}
	if status.Leader == 0 {
		return false, errors.New("a member knows no leader")
	}
	return status.Leader == status.Header.MemberId, nil
}

func (s *etcdStore) close() { s.client.Close() }

// measureLarge writes or reads one large value. The first process compacts the history beforehand, because etcd never
// does so by default, and would reach its quota of 2 GB.
func measureLarge(s *etcdStore, number int, job job, onMeasuring func()) (*result, error) {
	random := make([]byte, job.LargeBytes)
	rand.Read(random)
	key, large := fmt.Sprint("large-", number), string(random)
	ctx, cancel := context.WithTimeout(context.Background(), giveUp)
	defer cancel()
	written, err := s.client.Put(ctx, key, large)
	if err == nil && number == 0 {
		_, err = s.client.Compact(ctx, written.Header.Revision, clientv3.WithCompactPhysical())
	}
	if err != nil {
		return nil, err
	}
	return closedLoop(job, onMeasuring, func(ctx context.Context, _ int) error {
		if job.Operation != "write" {
			return s.read(ctx, key, job.Operation == "linearizable")
		}
		_, err := s.client.Put(ctx, key, large)
		return err
	})
}

// measureWatches changes a key that job.Concurrency watches of one stream observe. A call is one change with all its
// events.
func measureWatches(s *etcdStore, job job, onMeasuring func()) (*result, error) {
	const key = "bench-watch"
	ctx, cancel := context.WithTimeout(context.Background(), duration(job.WarmupMs+job.MeasureMs)+2*giveUp)
	defer cancel()
	watches := make([]clientv3.WatchChan, job.Concurrency)
	for index := range watches {
		watches[index] = s.client.Watch(ctx, key)
	}
	job.Concurrency = 1
	return closedLoop(job, onMeasuring, func(ctx context.Context, _ int) error {
		if err := s.write(ctx, key); err != nil {
			return err
		}
		for _, watch := range watches {
			if reply := <-watch; len(reply.Events) != 1 {
				return errors.Join(errors.New("a watch did not receive the change"), reply.Err())
			}
		}
		return nil
	})
}
