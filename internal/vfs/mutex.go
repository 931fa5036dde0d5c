package vfs

import "sync"

// Mutex is a lock that may be held across a sync. Waiting for a sync.Mutex would stop the clock of
// testing/synctest, so that a slow disk could not be tested in fake time. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

// Lock waits until m is free, and takes it.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock frees m, which must be locked.
func (m *Mutex) Unlock() { <-m.held }
