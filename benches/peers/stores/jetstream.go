package main

import (
	"context"
	"crypto/tls"
	"errors"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// jetStreamStore is a key-value bucket with three replicas in files.
type jetStreamStore struct {
	connection *nats.Conn
	streams    jetstream.JetStream
	bucket     jetstream.KeyValue
}

const bucketName = "bench"

func dialJetStream(address string, config *tls.Config) (store, error) {
	connection, err := nats.Connect("tls://"+address, nats.Secure(config), nats.NoReconnect())
	if err != nil {
		return nil, err
	}
	s := &jetStreamStore{connection: connection}
	if err := s.openBucket(); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *jetStreamStore) openBucket() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
	defer cancel()
	if s.streams, err = jetstream.New(s.connection); err != nil {
		return err
	}
	s.bucket, err = s.streams.KeyValue(ctx, bucketName)
	if errors.Is(err, jetstream.ErrBucketNotFound) {
		config := jetstream.KeyValueConfig{Bucket: bucketName, Replicas: 3, Storage: jetstream.FileStorage}
		s.bucket, err = s.streams.CreateKeyValue(ctx, config)
	}
	return err
}

func (s *jetStreamStore) write(ctx context.Context, key string) error {
	_, err := s.bucket.Put(ctx, key, value)
	return err
}

func (s *jetStreamStore) read(ctx context.Context, key string, isLinearizable bool) error {
	if isLinearizable {
		return errors.New("JetStream has no linearizable reads")
	}
	_, err := s.bucket.Get(ctx, key)
	return err
}

func (s *jetStreamStore) isLeader(ctx context.Context) (bool, error) {
	stream, err := s.streams.Stream(ctx, "KV_"+bucketName)
	if err != nil {
		return false, err
	}
	leader := stream.CachedInfo().Cluster.Leader
	if leader == "" {
		return false, errors.New("the bucket has no leader")
	}
	return leader == s.connection.ConnectedServerName(), nil
}

func (s *jetStreamStore) close() { s.connection.Close() }
