const MIN_CAPACITY_BYTES = 512
const MAX_INITIAL_BYTES = 262_144

/** Empty buffers share these, since each new pair would allocate native memory. */
const NO_BYTES = new Uint8Array(0)
const NO_VIEW = new DataView(NO_BYTES.buffer)

/** A growable buffer. `take` returns its content and resets it. */
export class ByteBuffer {
  bytes = NO_BYTES
  view = NO_VIEW
  length = 0
  /** The length of the previous content, used as the initial capacity for the next. */
  #lastLength = 0

  get isEmpty(): boolean {
    return this.length === 0
  }

  /** Adds `more` bytes, and returns the offset of the first one. */
  reserve(more: number): number {
    const at = this.length
    const needed = at + more
    if (needed > this.bytes.length) this.#grow(needed)
    this.length = needed
    return at
  }

  /** Returns the content as a buffer that can be transferred. This buffer is empty afterwards. */
  take(): Uint8Array {
    // A transfer would detach the shared array.
    const taken = this.bytes === NO_BYTES ? new Uint8Array(0) : this.bytes.subarray(0, this.length)
    this.#lastLength = Math.min(this.length, MAX_INITIAL_BYTES)
    this.bytes = NO_BYTES
    this.view = NO_VIEW
    this.length = 0
    return taken
  }

  /**
   * Returns a copy of the content in shared memory, and empties this buffer. The memory is kept
   * after large content, since a large merge fills it many times, and freed after small content.
   */
  takeShared(): Uint8Array {
    const taken = new Uint8Array(new SharedArrayBuffer(this.length))
    taken.set(this.bytes.subarray(0, this.length))
    if (this.length < MAX_INITIAL_BYTES / 2) {
      this.take()
      return taken
    }
    this.bytes.fill(0, 0, this.length)
    this.#lastLength = Math.min(this.length, MAX_INITIAL_BYTES)
    this.length = 0
    return taken
  }

  #grow(needed: number): void {
    const grown = new Uint8Array(
      Math.max(MIN_CAPACITY_BYTES, needed, this.bytes.length * 2, this.#lastLength),
    )
    grown.set(this.bytes.subarray(0, this.length))
    this.bytes = grown
    this.view = new DataView(grown.buffer)
  }
}
