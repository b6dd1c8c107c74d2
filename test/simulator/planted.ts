/** The bugs to plant: the compiled module, the text to replace, and the new text. */
export interface Plan {
  module: string
  changes: (readonly [right: string, wrong: string])[]
  /** Whether the count of false failures must find it, and not an invariant. */
  isCounted?: boolean
  /** Whether a burst of user events must find it. The scenarios have few of them. */
  isBurst?: boolean
}

export function isPlan(value: unknown): value is Plan {
  const { module, changes } = Object(value)
  return typeof module === 'string' && Array.isArray(changes)
}

export const BUGS: Readonly<Record<string, Plan>> = {
  'refutations are not sent': {
    module: 'gossip/local/refutation.js',
    changes: [['    refute(suspected) {', '    refute(suspected) { return;']],
  },
  'wrong comparison of incarnations': {
    module: 'gossip/membership/protocol-rules.js',
    changes: [['return incarnation > known', 'return incarnation >= known']],
  },
  'coalescer losing a change': {
    module: 'actors/waiting-members.js',
    changes: [
      [
        'foldEvents(waiting.known, [...waiting.events, event])',
        'event === EVENT.memberFailed ? waiting.events : foldEvents(waiting.known, [...waiting.events, event])',
      ],
    ],
  },
  'dedup off by one': {
    module: 'gossip/serf/event-buffer.js',
    changes: [['candidates.some(', 'candidates.slice(1).some(']],
  },
  'a broadcast never retired': {
    module: 'gossip/broadcast/broadcast-queue.js',
    changes: [['if (item.sends < limit)', 'if (item.sends < limit + 1_000_000)']],
  },
  'probe list not shuffled': {
    module: 'detector/probe/probe-list.js',
    changes: [['swap(order, i, this.#random.below(i + 1))', 'this.#random.below(i + 1)']],
  },
  'mirror updated before the table': {
    module: 'gossip/membership/membership.js',
    changes: [
      ['members.incarnation.set(row, claim.incarnation);', ''],
      ...['onChange', 'onAlive'].map((told): [string, string] => [
        `this.#statuses.${told}(row);\n        return true;`,
        `this.#statuses.${told}(row);\n        this.#context.members.incarnation.set(row, claim.incarnation); return true;`,
      ]),
    ],
  },
  'a failed probe is a death': {
    module: 'gossip/membership/membership.js',
    changes: [['this.corrections.notifySuspect(row, this.#ownName())', 'this.declareDead(row)']],
    isCounted: true,
  },
  // One more bug for each check that those above do not need.
  'a query is handled again': {
    module: 'gossip/serf/event-buffer.js',
    changes: [['if (isSameTime && slot.ids.has(id))', 'if (isSameTime && slot.ids.has(id) && length < 0)']],
  },
  'a forced leave of this node is believed': {
    module: 'gossip/serf/member-status.js',
    changes: [
      [
        "if (row === self.row && self.phase === 'alive' && lamportTime >= members.statusTime(row))",
        'if (row < 0)',
      ],
    ],
  },
  'a Lamport clock goes back': {
    module: 'util/lamport-clock.js',
    changes: [['if (time >= this.#time)', 'if (time >= 0)']],
  },
  'unencrypted packets are accepted': {
    module: 'wire/framing/packet.js',
    changes: [['else if (encryption?.verifyIncoming)', 'else if (encryption === null)']],
  },
  'the loser of a vote stays': {
    module: 'dispatch/queries/name-conflict-vote.js',
    changes: [['if (ours >= majority)', 'if (ours >= 0)']],
  },
  'Serf misses a death': {
    module: 'gossip/serf/member-status.js',
    changes: [['status[row] = STATUS.failed;', '']],
  },
  'the probe list keeps dead members': {
    module: 'detector/probe/probe-list.js',
    changes: [['this.#states[row] = GONE;', '']],
  },
  'events from before a join are delivered': {
    module: 'gossip/serf/event-buffer.js',
    changes: [["by === 'content' && lamportTime < this.minTime", 'length < 0']],
  },
  'a key is installed and not stored': {
    module: 'dispatch/files/keyring.js',
    changes: [["kind === 'install' ? next.add(key)", "kind === 'install' ? undefined"]],
  },
  'tags change and the incarnation does not': {
    module: 'gossip/membership/membership.js',
    changes: [['members.incarnation.set(row, nextIncarnation(members.incarnation.get(row)));', '']],
  },
  'an event of another member is dropped': {
    module: 'gossip/serf/event-buffer.js',
    changes: [
      [
        "if (slot === undefined || slot.lamportTime !== lamportTime)\n            return 'new';",
        "if (slot === undefined || slot.lamportTime !== lamportTime)\n            return lamportTime % 3 === 0 ? 'seen' : 'new';",
      ],
    ],
  },
  'a member skips a number': {
    module: 'gossip/serf/event-sender.js',
    changes: [
      [
        'outbox.reply(call.id, { lamportTime }, 0);',
        'outbox.reply(call.id, { lamportTime }, 0); this.#order.own.next += 1;',
      ],
    ],
    isBurst: true,
  },
  'missing events are not asked for': {
    module: 'gossip/serf/event-repair.js',
    changes: [['this.#routes.send(peer, question, isRelayed);', ';']],
    isBurst: true,
  },
  'a queue without a bound': {
    module: 'gossip/broadcast/broadcast-queue.js',
    changes: [
      [
        'while (this.#size > most)',
        'for (let i = 0; i < 3_000; i++) this.#enqueue({ ...item }); while (this.#size < 0)',
      ],
    ],
  },
  'a view without updates': {
    module: 'dispatch/member-view.js',
    changes: [
      ['this.#records.put(reader)', 'if (reader.kind !== EVENT.memberUpdate) this.#records.put(reader)'],
    ],
  },
}
