/** Fills bytes from a generator. They are predictable: use this only in simulations and tests. */
export function fillFrom(random: Random): (bytes: Uint8Array) => void {
  return (bytes) => {
    for (let i = 0; i < bytes.length; i++) bytes[i] = random.below(256)
  }
}

/** The sfc32 generator. It is deterministic, so a simulation can be replayed from its seed. */
export class SeededRandom implements Random {
  #a = 0
  #b = 0
  #c = 0
  #counter = 1

  /** `seed` is an integer, of which the low 53 bits are used. */
  constructor(seed: number) {
    this.#a = seed | 0
    this.#b = Math.floor(seed / 2 ** 32) | 0
    this.#c = 0x9e3779b9
    for (let i = 0; i < 16; i++) this.#next()
  }

  next(): number {
    // A double holds 53 bits, from two draws.
    return ((this.#next() >>> 5) * 2 ** 26 + (this.#next() >>> 6)) / 2 ** 53
  }

  below(limit: number): number {
    return Math.floor(this.next() * limit)
  }

  /** An independent generator for one component, so that its draws do not affect other components. */
  fork(): SeededRandom {
    return new SeededRandom((this.#next() >>> 0) + (this.#next() >>> 11) * 2 ** 32)
  }

  #next(): number {
    const sum = (this.#a + this.#b + this.#counter) | 0
    this.#counter = (this.#counter + 1) | 0
    this.#a = this.#b ^ (this.#b >>> 9)
    this.#b = (this.#c + (this.#c << 3)) | 0
    this.#c = ((this.#c << 21) | (this.#c >>> 11)) + sum
    return sum
  }
}

/** The interface of all random generators. */
export interface Random {
  /** Uniform in [0, 1). */
  next(): number
  /** A uniform integer in [0, limit); 0 if the limit is 0. */
  below(limit: number): number
}
