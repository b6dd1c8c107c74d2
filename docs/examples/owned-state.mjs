/**
 * State that lives in the memory of its key's owner, and moves when the owner changes. Copy this
 * file into your project. `rooms.mjs` uses it, and the recipe "Stateful rooms" describes its limits.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { RequestFailed } from 'folkmoot'

const RETRY_FOR_MS = 15_000
const FIRST_RETRY_DELAY_MS = 20
const MAX_RETRY_DELAY_MS = 500
/** A state is lost if its response arrives later. The failure of a member ends the wait sooner. */
const TAKE_TIMEOUT_MS = 60_000
/** Further states wait for their turn, so that a hand-over does not overload the next owners. */
const MAX_CONCURRENT_MOVES = 256
const PAUSE_BETWEEN_PASSES_MS = 250

/** The response while members disagree about an owner. A handler never forwards, so requests cannot loop. */
const MOVING = { isMoving: true }

/**
 * Waits for the join, and starts to serve keys. States, commands and results travel as JSON.
 *
 * @template {object} State
 * @template Command, Result
 * @param {import('folkmoot').Cluster} cluster
 * @param {object} options
 * @param {string} options.topic The prefix of the topics to use.
 * @param {Record<string, string>} options.tags Selects the members that run this code.
 * @param {(key: string) => State} options.create Returns the state of a key that no member holds.
 * @param {(state: State, command: Command) => Result} options.apply Reads or changes a state on its
 *   owner. It must be synchronous, because the state could move during an `await`.
 */
export function ownedState(cluster, { topic, tags, create, apply }) {
  const localName = cluster.localMember().name
  /** @type {Map<string, State>} */
  const states = new Map()
  /** @type {Map<string, Promise<void>>} */
  const fetches = new Map()
  /** @type {Promise<void> | undefined} */
  let runningHandOver

  /** @param {string} key */
  const ownerOf = (key) => cluster.owner(key, { tags })?.name

  cluster.subscribe(`${topic}/apply`, async (message) => {
    const { key, command } = JSON.parse(message.text())
    await fetchIfOwned(key)
    const state = states.get(key)
    if (state === undefined || ownerOf(key) !== localName) return MOVING
    // Encoded at once, since the result can refer to the state, which the next command changes.
    return JSON.stringify({ result: apply(state, command) })
  })

  cluster.subscribe(`${topic}/adopt`, async (message) => {
    const key = message.text()
    await fetchIfOwned(key)
    return states.has(key) && ownerOf(key) === localName ? {} : MOVING
  })

  // A state moves only in this response, so two members never hold the same copy.
  cluster.subscribe(`${topic}/take`, (message) => {
    const key = message.text()
    if (ownerOf(key) !== message.source || fetches.has(key)) return MOVING
    const response = JSON.stringify({ state: states.get(key) })
    states.delete(key)
    return response
  })

  cluster.on('owners-changed', handOver)
  return { ask, handOver }

  /**
   * Applies a command on the owner of the key. It is repeated only if it has certainly had no effect.
   *
   * @param {string} key
   * @param {Command} command
   * @returns {Promise<Result>}
   */
  async function ask(key, command) {
    const deadline = performance.now() + RETRY_FOR_MS
    let delay = FIRST_RETRY_DELAY_MS
    let cause
    do {
      try {
        const response = await call(ownerOf(key), 'apply', { key, command })
        if (!response.isMoving) return response.result
      } catch (error) {
        if (!(error instanceof RequestFailed) || error.mayHaveRun || isOverload(error)) throw error
        if (ownerOf(key) === undefined) throw error
        cause = error
      }
      await sleep(delay * (0.5 + Math.random()))
      delay = Math.min(2 * delay, MAX_RETRY_DELAY_MS)
    } while (performance.now() < deadline)
    throw new Error(`no member has served the key within ${RETRY_FOR_MS} ms`, { cause })
  }

  /** @param {string} key */
  function fetchIfOwned(key) {
    if (ownerOf(key) === localName && !states.has(key) && !fetches.has(key)) {
      const fetched = fetchState(key).finally(() => fetches.delete(key))
      fetches.set(key, fetched)
    }
    return fetches.get(key)
  }

  /**
   * Takes a state from its previous owner. It is created only if every live member reports that it has none.
   *
   * @param {string} key
   */
  async function fetchState(key) {
    // `ready: undefined` includes draining members. The likeliest holder comes first.
    for (const { name } of cluster.owners(key, Infinity, { tags, status: 'alive', ready: undefined })) {
      if (name === localName) continue
      const response = await call(name, 'take', key, TAKE_TIMEOUT_MS).catch((error) => {
        if (!(error instanceof RequestFailed) || isOverload(error)) throw error
        // A member that has not subscribed yet holds no state.
        return error.reason === 'no-subscriber' ? {} : MOVING
      })
      if (response.isMoving) return
      if (response.state !== undefined) {
        states.set(key, response.state)
        return
      }
    }
    states.set(key, create(key))
  }

  /** Resolves when this member holds no state that another member owns. Await it during a drain. */
  function handOver() {
    runningHandOver ??= moveAll().finally(() => {
      runningHandOver = undefined
    })
    return runningHandOver
  }

  async function moveAll() {
    while (cluster.state === 'alive') {
      const keys = [...states.keys(), ...fetches.keys()].filter(isOwnedElsewhere)
      if (keys.length === 0) return
      await moveOnce(keys)
      await sleep(PAUSE_BETWEEN_PASSES_MS)
    }
  }

  /** @param {string} key */
  function isOwnedElsewhere(key) {
    const owner = ownerOf(key)
    // The last instance has no member to hand over to.
    return owner !== undefined && owner !== localName
  }

  /**
   * Makes the new owners fetch these states. An owner that refuses one gets no more in this pass.
   *
   * @param {string[]} keys
   */
  async function moveOnce(keys) {
    const queue = keys.values()
    const refusing = new Set()
    async function work() {
      for (const key of queue) {
        const owner = ownerOf(key)
        const state = states.get(key)
        if (state === undefined || !isOwnedElsewhere(key) || refusing.has(owner)) continue
        const response = await call(owner, 'adopt', key).catch(() => MOVING)
        if (response.isMoving) refusing.add(owner)
        // After a network partition, the owner has a copy of its own, which wins.
        else if (states.get(key) === state && isOwnedElsewhere(key)) states.delete(key)
      }
    }
    await Promise.all(Array.from({ length: MAX_CONCURRENT_MOVES }, work))
  }

  /**
   * @param {string | undefined} member
   * @param {'apply' | 'adopt' | 'take'} action
   * @param {string | object} payload
   * @param {number} [timeout]
   */
  async function call(member, action, payload, timeout) {
    const reply = await cluster.request(member, `${topic}/${action}`, payload, { timeout })
    return JSON.parse(reply.text())
  }
}

/**
 * Whether a retry would add to the load of a member that already has too much.
 *
 * @param {RequestFailed} error
 */
function isOverload(error) {
  return error.reason === 'full' || error.reason === 'timeout'
}
