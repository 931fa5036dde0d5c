// # Synthesized Raft messages
//
// Each item says what this package or its driver does to a message, and why that is safe.
// Each needs a bug in consensus/internal/core/sim/planted, which the tests must catch.
//
//   - Empty MsgApp without a sender: After an election timeout without a leader, commits the entry that
//     a refused vote named. Otherwise a membership change can leave a group unable to elect
//     (etcd-io/etcd#12359). Raft commits only if its own log, including entries not yet on disk, has
//     that index and term. The hint counts only if Raft accepted the refusal, so the node's term is at
//     least the one in which the entry was committed. The response is dropped.
//   - MsgReadIndexResp without a heartbeat round: Confirms a follower's read in one round trip. Only
//     with at most three voters, outside a joint configuration, when both nodes are voters and the
//     follower reported the leader's term after the read began. The two are a quorum. The leader has
//     applied an entry of its term. No clock is involved.
//   - MsgProp: The leader batches commands and adds its own. It is an ordinary local proposal.
//     Proposals are never forwarded.
//   - A transfer of the leadership to a slow voter: Is requested again when Raft gives it up, for 5 s at
//     most, while that voter answers. It is an ordinary local request.
//   - Snapshot and unreachable reports: End a transfer, or signal a lost append. Success is also
//     reported when the snapshot is not needed. They only change where the leader probes next. Only an
//     acknowledgement advances the match index.
//
// # Altered Raft messages
//
//   - Refused vote or pre-vote: Carries the applied index and its term. Raft ignores these fields
//     there. An applied entry is committed and on disk.
//   - MsgHeartbeatResp and answers to votes: Carry the sender's scheduling delay in RejectHint. Raft
//     ignores the field there. It affects only how long the receiver waits, and who is asked to lead.
//   - MsgHeartbeatResp: Carries the sync time of a slow disk in LogTerm. Raft ignores the field. Without it a busy
//     leader could hand over to that disk.
//   - MsgReadIndex: Carries the follower's term in LogTerm. Raft ignores the field. Without it the
//     leader uses heartbeats.
//   - MsgAppResp: Context says that the follower has no watchers. Raft ignores the field. It affects
//     only when commit notices are sent.
//   - Outgoing MsgSnap: Names the newest snapshot, which may be newer than Raft asked for. The body has
//     its own stream. After opening the snapshot, the sender checks that it is still in the message's
//     term. The contents were therefore committed by that term.
//   - Incoming MsgSnap of an earlier term: Gets the present term and leader, or no sender if nobody
//     leads. Every later leader has the entries committed by the earlier term, so the acknowledgement
//     is true. Without a leader it is dropped.
//   - MsgStorageApplyResp: Context carries timers and the verdict on each membership change. It is
//     local, and Raft ignores the field. All replicas reach the same verdict, and a refused change is
//     applied nowhere.
//   - MsgApp to a lagging follower: Has no entries while old ones are read from disk in the background.
//     An empty append commits no further than the entry whose term it matches. Only applied entries are
//     read this way.
//   - MsgApp that repeats an unanswered one: Has no entries, because the first may still be under way.
//     It is a valid append for the same reason. Any answer to it, or a report that the follower is
//     unreachable, lets the entries be sent again.
//
// # Delayed or merged Raft messages
//
//   - Empty MsgApp that announces a commit: Waits up to 2 ms, or is replaced by the next append. Raft
//     tolerates late and lost messages. Heartbeats repeat the commit index.
//   - MsgHeartbeat of a read round: If a member got one less than 2 ms ago and was not in the first
//     quorum to answer, it waits until then, or is replaced by the next one. Raft still counts only the
//     answers that it gets. A later heartbeat confirms all earlier rounds.
//   - Appends, heartbeats and snapshots: Travel on separate streams and can overtake each other. Raft
//     tolerates reordering. A heartbeat commits only what the follower has acknowledged.
//   - MsgReadIndex at a new leader: Waits until the leader has applied an entry of its term. Beyond 64,
//     requests are dropped. A later read index is never stale. Readers retry under a new ID.
//   - Incoming MsgSnap: Reaches Raft once the body is verified on disk. It is a late message. Nothing
//     is installed unless Raft takes it.
//   - MsgStorageAppend: Queued writes become one write. A commit index alone is not synced. Responses
//     leave after the write, in order. Entries, terms and votes are synced. A lost commit index is
//     learned again.
//   - MsgStorageAppendResp for a snapshot: Waits until the state machine is replaced. Later ones wait
//     behind it. Raft sees a slow disk, and hands out no later entry meanwhile.
//
// # Dropped Raft messages
//
// Raft's safety does not depend on delivery, so each item says why progress continues.
//
//   - An empty append or an acknowledgement that a later one of the same term follows in the queue: The
//     later one says at least as much. Rejections are not merged.
//   - A queued append of an earlier term: The sender no longer leads in that term. The next leader
//     sends what the follower lacks.
//   - The answer to an append of an earlier term, if its sender leads again: It acknowledges index 0,
//     which says nothing. The follower also answers the probes of the present term.
//   - A pre-vote from a higher ID with an equal log, within two ticks and two scheduling delays of the
//     node's own: The other node grants this node's pre-vote, so the vote does not split. If this node
//     cannot win, it grants the other's next one.
//   - An acknowledgement repeated within one tick: It is sent after that tick, so a probing leader gets
//     its answer.
//   - Messages beyond a queue's limit, or on a broken stream: Raft resends. A lost append is reported
//     as unreachable.
//   - A read request that a follower would forward for another node: The reader retries.
//   - All messages and ticks while the disk is stalled: The node looks crashed, and the others elect a
//     leader.
//   - Ticks missed while the process was paused: Timeouts only get longer. Reads use no lease.
//   - Ticks that would end an election timeout, while a node is late: They resume after four scheduling
//     delays, and 8 s at most. A leader without a quorum waits 1 s at least, and sends heartbeats only
//     for reads meanwhile.
//   - Election ticks, while a node waits for its disk or a candidate for votes: They resume when the disk
//     answers. A candidate waits 5 s at most, and only until a voter refuses it or campaigns instead.
//   - A pre-vote at such a node: Its sender repeats it after an election timeout.
//   - Messages with the term of another group (protocol 40): The replica's own group never sends them.
//   - Malformed messages, forged senders, forwarded proposals and transfer requests: No correct peer
//     sends them.
//   - A snapshot offer made up to one election timeout after another snapshot was installed: The leader
//     probes the log and offers again if it must.
package replica
