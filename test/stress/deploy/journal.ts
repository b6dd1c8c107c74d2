/** The files of a history. Each writer has its own, and writes synchronously so that a kill loses nothing. */
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import type { Happening } from './history.ts'

const EXTENSION = '.jsonl'

/** In ms. Unlike `performance.now()`, it has the same origin in all processes. */
export function now(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000
}

export class Journal<Fact extends object = Happening> {
  readonly #file: number

  constructor(folder: string, writer: string) {
    this.#file = openSync(join(folder, writer + EXTENSION), 'a')
  }

  write(process: string, happening: Fact): void {
    writeSync(this.#file, `${JSON.stringify({ at: now(), process, ...happening })}\n`)
  }

  close(): void {
    closeSync(this.#file)
  }
}

/** A line that is still being written is left out. */
export function readHistory<Entry extends { at: number }>(folder: string): Entry[] {
  return readdirSync(folder)
    .filter((file) => file.endsWith(EXTENSION))
    .flatMap((file) => readFileSync(join(folder, file), 'utf8').split('\n').slice(0, -1))
    .map((line): Entry => JSON.parse(line))
    .sort((a, b) => a.at - b.at)
}
