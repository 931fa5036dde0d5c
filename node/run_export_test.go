package node

// RunUntil is Run with signals from a channel, because os/signal does not work in fake time.
var RunUntil = runUntil
