/** What a generated page must not contain. Each check reads the finished text, and returns its complaints. */

function signaturesOf(text: string): string[] {
  return [...text.matchAll(/^```ts signature\n([\s\S]*?)^```|^- `([^`]*[:(][^`]*)`/gm)].map(
    ([, block, item]) => (block ?? item).replace(/\/\*[\s\S]*?\*\/|'[^']*'/g, ''),
  )
}

/** The names that a signature introduces: its type parameters, and those of mapped types. */
function typeParametersOf(signature: string): string[] {
  const [, list = ''] = /^(?:\w+ )?\w+<(.*?|\n[^(]*?\n)>(?:\(| =|$)/m.exec(signature) ?? []
  const declared = [...list.matchAll(/(?:^\s*|,\s+)(?:const )?(\w+)/g), ...signature.matchAll(/\[(\w+) in /g)]
  return declared.map(([, name]) => name)
}

/** Types, constants and private fields in signatures that a reader cannot look up. */
export function internalNames(page: string, known: ReadonlySet<string>): string[] {
  return page.split(/^(?=## |### Type: )/m).flatMap((section) => {
    const signatures = signaturesOf(section)
    const parameters = signatures.flatMap(typeParametersOf)
    const names = signatures.join('\n').match(/(?<![\w.])[A-Z_]\w*|#\w+|\btypeof \w+/g) ?? []
    return [...new Set(names)]
      .filter((name) => !known.has(name) && !parameters.includes(name))
      .map((name) => `the internal name ${name} appears under "${section.split('\n')[0]}"`)
  })
}

export function undescribedEvents(page: string): string[] {
  return [...page.matchAll(/^- `'?([\w-]+)'?: \[[^`]*\]`$/gm)].map(
    ([, name]) => `the event ${name} has no doc comment`,
  )
}

export function earlierReleases(page: string): string[] {
  return (page.match(/\b(Folkmoot|members? (of|up to)|version) \d\.\d+/g) ?? []).map(
    (words) => `"${words}" belongs in CHANGELOG.md`,
  )
}
