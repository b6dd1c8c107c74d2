/**
 * Lets `leftovers.ts` and `kept-views.ts` read private fields. The test build and the hook for planted bugs add a
 * static method to each class of these directories. This file is JavaScript because Node.js 20 loads it for the build.
 */

const EXPOSED_SOURCES =
  /(^|[\\/])src[\\/](gossip|detector|dispatch|links|mail|cluster|objects|presence|socket-io|system|util)[\\/]/
/** These rely on the formatter: a class ends at the first brace in column 0, and its fields have two spaces. */
const CLASS_WITHOUT_LAST_BRACE = /^(?:export )?(?:abstract )?class (?!.*\}$)[\s\S]*?^(?=\})/gm
const PRIVATE_FIELD = /(?<=^ {2}(?:readonly )?)#\w+(?![\w(<])/gm

export function exposePrivateFields(path, code) {
  if (!EXPOSED_SOURCES.test(path)) return code
  return code.replace(CLASS_WITHOUT_LAST_BRACE, (text) => {
    const entries = (text.match(PRIVATE_FIELD) ?? []).map((name) => `['${name}', object.${name}]`)
    // Without a line break, so that the line numbers stay the same.
    return `${text};static privateFieldsOf(object) { return [${entries.join()}] }`
  })
}
