package main

import (
	"context"
	"crypto/tls"
	"errors"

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
