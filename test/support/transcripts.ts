/**
 * Recorded RPC connections between Serf's clients and agents, for tests that replay either side.
 */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkout } from './checkout.ts'

export interface Step {
  from: 'client' | 'agent'
  hex?: string
  decoded?: unknown[] | null
  close?: boolean
}

export interface Transcript {
  name: string
  how: string
  cli?: { argv: string[]; env: Record<string, string>; stdout: string; stderr: string; exit: number }
  notes?: string
  sequence: Step[]
}

export const transcripts: Transcript[] = JSON.parse(
  readFileSync(join(checkout, 'test/support/vectors/ipc.json'), 'utf8'),
)

export function bytesOf(step: Step): Uint8Array {
  return Uint8Array.from(Buffer.from(step.hex ?? '', 'hex'))
}

/**
 * A text whose lines and lists of tags are sorted, because they come in any order. The last line of
 * a list in JSON has no comma.
 */
export function inAnyOrder(text: string): string[] {
  return text
    .split('\n')
    .map((line) => line.split(/[ ,]+/).filter(Boolean).sort().join(' '))
    .sort()
}
