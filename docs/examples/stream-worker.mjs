/** A worker that writes an answer word by word, as a language model does. Start it with `node run.mjs stream`. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, handleSignals } from 'folkmoot'

/** A long answer comes in larger parts, so that it ends within the 20 s that the gateway leaves a job. */
const MAX_PARTS = 100

const { NAME, HOST, CLUSTER_PORT, SEEDS, WORD_MS = '150' } = process.env

const cluster = await Cluster.create({
  nodeName: NAME,
  tags: { role: 'writer' },
  bind: `${HOST}:${CLUSTER_PORT}`,
  seeds: SEEDS?.split(','),
  ready: false,
})

/**
 * Stands in for your model or report.
 *
 * @param {string} prompt
 * @param {AbortSignal} signal
 */
async function* answer(prompt, signal) {
  const text = `You asked: ${prompt}\nThis answer comes from the first worker that had a free place. Close the tab, and the worker stops writing. Restart the worker, and it finishes the answer first.`
  const words = text.split(/(?= )/)
  const wordsPerPart = Math.ceil(words.length / MAX_PARTS)
  let outcome = 'stopped'
  try {
    while (words.length > 0) {
      yield words.splice(0, wordsPerPart).join('')
      await sleep(Number(WORD_MS), undefined, { signal })
    }
    outcome = 'finished'
  } finally {
    console.log(`${NAME} has ${outcome} ${JSON.stringify(prompt.slice(0, 40))}`)
  }
}

cluster.subscribe('answer', (message) => answer(message.text(), message.signal), { concurrency: 2 })
// The deadline is longer than the gateway's timeout, so a drain cuts off no job.
handleSignals(cluster, { drain: { deadline: 110_000 } })
await cluster.warmUp()
await cluster.setReady()
console.log(`${NAME} is ready`)
