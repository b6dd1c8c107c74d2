/** The seeds that tests play first, because they are known to reach what the tests look for. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkout } from '../../support/checkout.ts'

export interface StoredSeeds {
  /** Together these reach every fault and rare branch. */
  campaign: number[]
  /** The seeds that find each planted bug. */
  bugs: Record<string, number[]>
}

export const SEEDS_FILE: string = join(checkout, 'test', 'simulator', 'campaign', 'stored-seeds.json')
export const STORED: StoredSeeds = JSON.parse(readFileSync(SEEDS_FILE, 'utf8'))
export const OUTDATED = 'The stored seeds are outdated. Run: node dist/test/simulator/campaign/find-seeds.js'

export function seedRange(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => first + i)
}
