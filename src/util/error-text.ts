/** The message of a thrown value, which need not be an Error. */
export function messageOf(error: unknown): string {
  try {
    return error instanceof Error ? error.message : String(error)
  } catch {
    // For example an object without a prototype.
    return 'a value that cannot be converted to a string'
  }
}
