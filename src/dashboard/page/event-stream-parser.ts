/**
 * Parses the server-sent events of the page. The page cannot use `EventSource`, which hides
 * both the status of a failed request and the heartbeats.
 */

export type StreamMessage = 'heartbeat' | { readonly data: string }

const DATA = 'data: '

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
  if (block === ':') return ['heartbeat']
  return block.startsWith(DATA) ? [{ data: block.slice(DATA.length) }] : []
}
