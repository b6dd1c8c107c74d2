/** A model's answer that survives a page reload. See the guide "Recipes for objects". */
import { objects } from 'folkmoot/objects'

/** @typedef {{ status: 'unknown' | 'running' | 'complete' | 'cut off', text: string, deadline: number }} Answer */

/**
 * @param {import('folkmoot').Cluster} cluster
 * @param {(prompt: string) => AsyncIterable<string>} generate
 */
export function answers(cluster, generate, { maxSilenceMs = 60_000, retentionMs = 600_000 } = {}) {
  /** @param {Answer} answer @param {Answer['status']} status */
  function setStatus(answer, status) {
    answer.status = status
    answer.deadline = Date.now() + (status === 'running' ? maxSilenceMs : retentionMs)
  }

  const all = objects(cluster, 'model-answers', {
    initial: /** @type {Answer} */ ({ status: 'unknown', text: '', deadline: 0 }),
    methods: {
      /** @param {string} prompt */
      begin(answer, prompt) {
        if (answer.status !== 'unknown') return
        setStatus(answer, 'running')
        this.waitUntil(write(this.key, prompt))
      },
      /** @param {string} part */
      append(answer, part) {
        if (answer.status !== 'running') throw new Error('the answer was cut off')
        answer.text += part
        setStatus(answer, 'running')
      },
      /** @param {'complete' | 'cut off'} status */
      end(answer, status) {
        if (answer.status === 'running') setStatus(answer, status)
      },
      read: ({ status, text }) => ({ status, text }),
    },
    alarmAt: (answer) => (answer.status === 'unknown' ? undefined : answer.deadline),
    alarm(answer) {
      if (Date.now() < answer.deadline) return
      // The model hangs, or the process that was writing has ended.
      if (answer.status === 'running') setStatus(answer, 'cut off')
      else this.forget()
    },
  })

  /**
   * Background work changes the state by calling methods, so that watchers see each part at once.
   *
   * @param {string} id
   * @param {string} prompt
   * @returns {Promise<void>}
   */
  async function write(id, prompt) {
    const answer = all.get(id)
    try {
      for await (const part of generate(prompt)) await answer.append(part)
    } catch (error) {
      await answer.end('cut off')
      throw error
    }
    await answer.end('complete')
  }

  return {
    /** @param {string} id @param {string} prompt */
    begin: (id, prompt) => all.get(id).begin(prompt),

    /** @param {string} id @param {{ from?: number, signal?: AbortSignal }} options */
    async *read(id, { from = 0, signal } = {}) {
      let position = from
      for await (const { status, text } of all.watch(id, { signal }).read()) {
        if (text.length > position) yield text.slice(position)
        position = Math.max(position, text.length)
        if (status === 'complete') return
        if (status !== 'running') throw new Error(`the answer is ${status}`)
      }
      throw new Error('the reader has stopped before the end of the answer')
    },
  }
}
