/**
 * Parses the server-sent events of `/v1/events`. The page cannot use `EventSource`, which hides
 * both the status of a failed request and the heartbeats.
 */

export type StreamMessage =
  | { readonly type: 'heartbeat' }
  | { readonly type: 'snapshot' | 'event'; readonly id: string; readonly data: string }

export class EventStreamParser {
  #unfinished = ''

  /** Returns the messages that this text completes. */
  parse(text: string): StreamMessage[] {
    const blocks = (this.#unfinished + text).split('\n\n')
    this.#unfinished = blocks.pop() ?? ''
    return blocks.flatMap(messagesOf)
  }
}

function messagesOf(block: string): StreamMessage[] {
  if (block === ':') return [{ type: 'heartbeat' }]
  const lines = block.split('\n')
  const field = (name: string) => lines.find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2)
  const data = field('data')
  if (data === undefined) return []
  return [{ type: field('event') === 'snapshot' ? 'snapshot' : 'event', id: field('id') ?? '', data }]
}
