/** The process that simulates histories with one build. */
import { serveCalls } from '../../../support/processes/child-process.ts'
import type { Figures, HistoryKey } from '../compare.ts'
import { playMembership } from './membership.ts'
import { playMessages } from './messages.ts'

export interface Played {
  readonly work: string
  readonly figures: Figures
  /** The figures that set no bound in this history, if this build is the baseline. */
  readonly unbounded?: readonly string[]
}

const controls = {
  async play(simulator: string, key: HistoryKey): Promise<Played> {
    const { simulate } = await import(simulator)
    return await (key.row.startsWith('messages/') ? playMessages : playMembership)(simulate, key)
  },
}

export type Controls = typeof controls

serveCalls(controls)
