package consensus

import "time"

const askTimeout = time.Second // for a small question: who needs longer is as good as dead for it

const retryWait = 10 * time.Millisecond // between two tries, doubled up to retryMax

const openWithin = 2 * time.Second

const carrySilence = 10 * time.Second // without a word from the other end the stream is given up
