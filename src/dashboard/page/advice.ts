/**
 * What a trouble of jobs, presences or the load means for calls, and what to do. The troubles of objects, and the
 * other findings of jobs, arrive with their advice.
 */
export const ADVICE = {
  'failing worker': {
    effect: 'The jobs that reach this worker fail, so it gets fewer',
    remedy: 'Repair what the last error names',
  },
  'failing jobs': {
    effect: 'Further jobs will probably fail too',
    remedy: 'Check the services that all workers use, and whether the jobs are valid',
  },
  'Unreachable members': {
    effect: 'Reads of the presence lack their entries, or return outdated ones',
    remedy: 'Check whether these members are blocked, and whether their cluster port is open for TCP',
  },
  'Responses are dropped': {
    effect: 'Their requests have run, but fail at their callers',
    remedy: 'Check whether a caller is blocked, and stream large results',
  },
  'Requests are refused': {
    effect: 'Their calls fail with full, and have not run',
    remedy: 'Add instances, or find the slow handler',
  },
  'A queue is almost full': {
    effect: 'When it is full, requests fail and messages are dropped',
    remedy: 'Find the slow subscriber in the log, or raise messagingMemoryLimit',
  },
} as const

export type AdvisedTrouble = keyof typeof ADVICE

export function adviceText(trouble: AdvisedTrouble): string {
  const { effect, remedy } = ADVICE[trouble]
  return `${effect}. ${remedy}.`
}
