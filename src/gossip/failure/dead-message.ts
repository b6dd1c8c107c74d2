/**
 * The rule for a dead message about another member that is alive or suspected. memberlist believes every
 * such message, even if the accuser is the one that is cut off. `suspects.ts` collects the facts.
 */

/** What this node knows when the message arrives. */
export interface DeadMessageFacts {
  /** The message names a newer incarnation than this node has seen from the member. */
  readonly isUnknownIncarnation: boolean
  /** The accuser has seen the process exit. `witnessed`: so has a second member. */
  readonly exit: 'witnessed' | 'seen' | 'none'
  /**
   * The accuser is a live Folkmoot member that has not just returned. A Serf agent makes no final
   * check, and the verdict of a member that has failed or just returned may date from a partition.
   * A short partition fails only some members, so a late node trusts none while refutations are slow.
   * In a response, this applies to the member that has responded.
   */
  readonly isAccuserCredible: boolean
  readonly isLeaving: boolean
  /** The member has just restarted or returned, so the message may be about its previous process. */
  readonly isNewProcess: boolean
  /** A process at another address claims its name. */
  readonly isNameContested: boolean
  /** The member has had accusers for some time, and has not refuted. */
  readonly isSuspicionEstablished: boolean
  /** The message names this node as its accuser, as the response to a request does. Its verdict can be of any age. */
  readonly isResponse: boolean
  /** The member has not answered the final check of this node. */
  readonly hasFailedFinalCheck: boolean
  /** Only some members run the final check of a suspect in time. */
  readonly sharesChecks: boolean
  /** It lasts while refutations are slow, since the last few of many suspects are the slowest. */
  readonly isUnderStress: boolean
}

/** `suspect` takes the message as a suspicion with the shortest timeout. */
export type Treatment = 'apply' | 'check' | 'suspect'

export function treatmentOf(facts: DeadMessageFacts): Treatment {
  const { isLeaving, isNewProcess, isNameContested, isAccuserCredible, sharesChecks } = facts
  // Under stress, a live member can miss a short check, and the checks of all members add to the load.
  const isDoubtful = facts.exit === 'none' && !isAccuserCredible && !isLeaving
  if (isDoubtful && sharesChecks && facts.isUnderStress) return 'suspect'
  // That incarnation may belong to another process that claims the name.
  if (facts.isUnknownIncarnation && !isLeaving) return 'check'
  if (isLeaving && !isNewProcess) return 'apply'
  if (facts.exit === 'witnessed' && !isNewProcess) return isNameContested ? 'check' : 'apply'
  if (facts.hasFailedFinalCheck) return 'apply'
  // The accuser may have checked another process with this name.
  if (isNewProcess || isNameContested) return 'check'
  if (facts.isResponse) return 'check'
  // Members that share checks rely on the accuser's own check.
  return sharesChecks && isAccuserCredible && facts.isSuspicionEstablished ? 'apply' : 'check'
}
