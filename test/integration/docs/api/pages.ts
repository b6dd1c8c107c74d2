/**
 * The pages of `docs/api/`, from the declarations and doc comments of the entry points. Each
 * function, method and type gets a heading, and so an anchor that does not change. Options stand
 * at the first call that takes them, and other calls link there.
 */
import ts from 'typescript'
import { anchorOf } from '../pages.ts'
import { earlierReleases, internalNames, undescribedEvents } from './checks.ts'
import {
  checker,
  commentOf,
  declarationOf,
  documented,
  entryPoints,
  exported,
  hasMembers,
  isError,
  isInternal,
  isType,
  laterSignaturesOf,
  membersOf,
  type Named,
  nameOf,
  oneLine,
  overloadsOf,
  paragraphsOf,
  pathOf,
  referencesOf,
  tagsOf,
} from './declarations.ts'
import { fieldOf, foreignNames, print, shownTypesOf, signatureOf } from './signatures.ts'
import { CLUSTER_OPTIONS, SUBJECTS } from './subjects.ts'
import { metricsParts, optionsParts, settingsParts, tableOf } from './tables.ts'

interface Entry {
  readonly page: string
  readonly node: Named
}

/** The entry point `folkmoot` is too long for one page. A name goes to the first page that accepts it. */
const MAIN_PAGES: readonly [page: string, title: string, accepts: (node: Named) => boolean][] = [
  ['errors', 'Error classes', (node) => pathOf(node).startsWith('src/errors/')],
  ['typed', 'typed()', (node) => pathOf(node).startsWith('src/typed/')],
  ['cluster', 'Cluster and functions', (node) => !isType(node)],
  ['types', 'Types', () => true],
]
/** What the entry points of all stores have in common. */
const LEAD_PAGE = ['lead', 'Leader election']

/** That page has no function from which the order of its types would follow. */
const FIRST_TYPES = ['Leading', 'Term']
const OPTIONS_PAGE = 'options.md'
const INTRODUCTIONS: Readonly<Record<string, string>> = {
  types: `The options of a method are described [with that method](cluster.md), and those of \`Cluster.create()\` in [Options](${OPTIONS_PAGE}).`,
  errors:
    '[Errors](../reference/errors.md) explains the reasons of failed joins, requests and calls of objects.',
  objects:
    'In the stubs of `Objects`, `Arguments` stands for the parameters of a method after its object, `Result` for its awaited result, and `Part` for the items of the async iterable that it returns.',
  typed:
    'In the methods of `Typed`, `Input` stands for the type that the matching schema accepts, and `Output` for the type that it returns.',
}

const fence = (info: string, code: string) => `\`\`\`${info}\n${code}\n\`\`\``
const pageNameOf = (entryPoint: string) => entryPoint.slice('folkmoot/'.length).replace(/\W/g, '-')

function pageOf(entryPoint: string, node: Named): string {
  if (/^src\/(stores\/lead\/|errors\/stores)/.test(pathOf(node))) return LEAD_PAGE[0]
  if (entryPoint !== 'folkmoot') return pageNameOf(entryPoint)
  return (MAIN_PAGES.find(([, , accepts]) => accepts(node)) ?? MAIN_PAGES[0])[0]
}

function headingOf(node: Named): string {
  if (ts.isFunctionDeclaration(node)) return `${nameOf(node)}()`
  return `${ts.isClassDeclaration(node) ? 'Class' : isType(node) ? 'Type' : 'Constant'}: ${nameOf(node)}`
}

/** The exports of all entry points, and the types that these name. Each stands on one page. */
function collectEntries(): Map<ts.Node, Entry> {
  const entries = new Map<ts.Node, Entry>()
  const queue = [...exported]
  // The loop also visits what it appends.
  for (const { entryPoint, node } of queue) {
    if (entries.has(node)) continue
    entries.set(node, { page: pageOf(entryPoint, node), node })
    for (const named of shownTypesOf(node)) queue.push({ entryPoint, node: named })
  }
  return entries
}

const entries = collectEntries()

function optionsTypeOf(call: ts.Declaration): Named | undefined {
  const last = ts.isFunctionLike(call) ? call.parameters.at(-1) : undefined
  const types = last === undefined || last.getText().includes('Pick<') ? [] : referencesOf(last)
  return types.find((type) => ts.isInterfaceDeclaration(type) && nameOf(type).endsWith('Options'))
}

/** The place of a type that has no section of its own. */
interface Place {
  readonly url: string
  /** The call that lists the options, and the entry to which it belongs. */
  readonly call?: ts.Declaration
  readonly owner?: Named
}

function placeOptions(): Map<ts.Node, Place> {
  const places = new Map<ts.Node, Place>()
  for (const { node } of entries.values())
    if (CLUSTER_OPTIONS.includes(nameOf(node))) places.set(node, { url: OPTIONS_PAGE })
  for (const { page, node: owner } of entries.values())
    for (const call of hasMembers(owner) ? membersOf(owner) : [owner]) {
      const type = optionsTypeOf(call)
      if (type === undefined || places.has(type)) continue
      const typePage = entries.get(type)?.page
      if (page !== (typePage === 'types' ? 'cluster' : typePage)) continue
      const heading = call === owner ? headingOf(owner) : memberHeadingOf(nameOf(owner), call)
      places.set(type, { url: `${page}.md#${anchorOf(heading)}`, call, owner })
    }
  return places
}

const places = placeOptions()
/** How often each property has been printed with a description. */
const descriptionCounts = new Map<ts.Declaration, number>()

function linkTo(node: Named): string {
  const url = places.get(node)?.url ?? `${entries.get(node)?.page}.md#${anchorOf(headingOf(node))}`
  return `[\`${nameOf(node)}\`](${url})`
}

function listItemOf(property: ts.Declaration, owner: Named): string {
  const text = paragraphsOf(property).map(oneLine).join(' ')
  if (text !== '') descriptionCounts.set(property, (descriptionCounts.get(property) ?? 0) + 1)
  return `- \`${fieldOf(property, owner)}\`${text && `: ${text}`}`
}

/** The other entry that describes an inherited member of a type. */
function baseOf(member: ts.Declaration, owner: Named): Named | undefined {
  return isType(owner) && member.parent !== owner ? entries.get(member.parent)?.node : undefined
}

function namesOf(members: readonly ts.Declaration[]): string {
  return members.map((one) => `\`${nameOf(one)}${ts.isFunctionLike(one) ? '()' : ''}\``).join(', ')
}

/** A list of members, in which inherited ones are only named. */
function listOf(members: readonly ts.Declaration[], owner: Named): string {
  const from = (base: Named | undefined) => members.filter((member) => baseOf(member, owner) === base)
  const bases = new Set(members.flatMap((member) => baseOf(member, owner) ?? []))
  return [
    ...from(undefined).map((member) => listItemOf(member, owner)),
    ...[...bases].map((base) => `- ${namesOf(from(base))}: see ${linkTo(base)}.`),
  ].join('\n')
}

function throwsOf(node: ts.Node): string[] {
  const items = ts
    .getJSDocTags(node)
    .filter(ts.isJSDocThrowsTag)
    .map((tag) => {
      const links = (tag.typeExpression?.type.getText().split(' | ') ?? []).map((name) => {
        const error = exported.find((one) => nameOf(one.node) === name)
        return error ? linkTo(error.node) : `\`${name}\``
      })
      return `- ${links.join(' or ')}: ${oneLine(commentOf(tag))}`
    })
  return items.length === 0 ? [] : ['Errors:', items.join('\n')]
}

function typeLinksOf(nodes: readonly ts.Node[], except?: Named): string[] {
  const types = [...new Set(nodes.flatMap(shownTypesOf))].filter((type) => type !== except)
  return types.length === 0 ? [] : [`Types: ${types.map(linkTo).join(', ')}`]
}

/** An example with the imports of the functions and classes of the package that it calls. */
function withImports(example: string): string {
  const isCalled = (name: string) => new RegExp(`(?<![\\w.])${name}(\\.create)?[(<]`).test(example)
  const used = exported.filter(({ node }) => !isType(node) && isCalled(nameOf(node)))
  const imports = [...new Set(used.map(({ entryPoint }) => entryPoint))].map((from) => {
    const names = used.filter(({ entryPoint }) => entryPoint === from).map(({ node }) => nameOf(node))
    return `import { ${names.join(', ')} } from '${from}'\n`
  })
  return imports.join('') + (imports.length === 0 || example.startsWith('import ') ? '' : '\n') + example
}

function bodyOf(node: ts.Declaration, owner: Named): string[] {
  const comment = documented(node)
  const examples = tagsOf(comment, 'example').map((tag) => fence('ts fragment', withImports(commentOf(tag))))
  const type = optionsTypeOf(node)
  const place = type && places.get(type)
  const options = type && place?.call === node && place.owner === owner ? membersOf(type) : []
  const overloads = [...overloadsOf(node).slice(0, -1), ...laterSignaturesOf(node)]
  const optionsText = (of: Named) =>
    options.length === 0
      ? [`Options: see ${linkTo(of)}.`]
      : ['Options:', listOf(options, of), ...paragraphsOf(of)]
  return [
    fence('ts signature', signatureOf(node, owner)),
    ...paragraphsOf(comment),
    ...(type ? optionsText(type) : []),
    ...throwsOf(comment),
    ...examples,
    ...overloads.flatMap((one) => [...paragraphsOf(one), fence('ts signature', signatureOf(one, owner))]),
    ...typeLinksOf([node, ...overloads, ...options], type),
  ]
}

function memberHeadingOf(owner: string, member: ts.Declaration): string {
  const isOfInstance =
    ts.isClassDeclaration(member.parent) && !(ts.getCombinedModifierFlags(member) & ts.ModifierFlags.Static)
  const subject = isOfInstance ? owner[0].toLowerCase() + owner.slice(1) : owner
  if (ts.isConstructorDeclaration(member)) return `new ${owner}()`
  if (ts.isCallSignatureDeclaration(member)) return `Calling ${owner}`
  return `${subject}.${nameOf(member)}${ts.isMethodDeclaration(member) || ts.isMethodSignature(member) ? '()' : ''}`
}

function codeOf(node: ts.Node): string | undefined {
  return isError(node) ? /super\(\s*'(ERR_\w+)'/.exec(node.getText())?.[1] : undefined
}

/** The type parameters of a class or an interface, its bases from other packages, and the code of an error. */
function factsOf(node: ts.ClassDeclaration | ts.InterfaceDeclaration): string[] {
  const code = codeOf(node)
  const bases = node.heritageClauses?.flatMap(({ token, types }) =>
    token === ts.SyntaxKind.ExtendsKeyword ? types : [],
  )
  // The members of our own bases are listed with the others.
  const foreign = (bases ?? []).filter(
    ({ expression }) =>
      isError(node) ||
      !(/^(Omit|Pick)$/.test(expression.getText()) || declarationOf(checker.getSymbolAtLocation(expression))),
  )
  const facts = [
    ...foreign.map((base) => `Extends \`${oneLine(print(base))}\`.`),
    ...(code ? [`Its \`code\` is \`${code}\`.`] : []),
  ]
  const parameters = node.typeParameters?.map((one) => print(one)).join(', ')
  const head = `${isType(node) ? 'interface' : 'class'} ${nameOf(node)}<${parameters}>`
  return [parameters === undefined ? '' : fence('ts signature', head), facts.join(' ')]
}

/** Whether a type is only the public name of an internal interface. */
function namesInterface(node: Named): boolean {
  if (!ts.isTypeAliasDeclaration(node) || !ts.isTypeReferenceNode(node.type)) return false
  const target = declarationOf(checker.getSymbolAtLocation(node.type.typeName))
  return target !== undefined && isInternal(target) && hasMembers(target)
}

function sectionOf(node: Named, level: string): string[] {
  const heading = `${level} ${headingOf(node)}`
  if (!hasMembers(node) && !namesInterface(node)) return [heading, ...bodyOf(node, node)]
  const members = membersOf(node)
  const hasOwnEntry = (member: ts.Declaration) =>
    !isError(node) &&
    !baseOf(member, node) &&
    (ts.isClassDeclaration(node) || (ts.isFunctionLike(member) && !nameOf(node).endsWith('Options')))
  const fields = members.filter((member) => !hasOwnEntry(member))
  return [
    heading,
    ...paragraphsOf(node),
    ...(hasMembers(node) ? factsOf(node) : []),
    listOf(fields, node),
    ...typeLinksOf(fields.filter((field) => !baseOf(field, node))),
    ...members
      .filter(hasOwnEntry)
      .flatMap((member) => [`${level}# ${memberHeadingOf(nameOf(node), member)}`, ...bodyOf(member, node)]),
  ]
}

/** The entries that have a section on a page: functions and classes, and then types in the order of their first use. */
function nodesOf(page: string): Named[] {
  const all = [...entries.values()].filter((entry) => entry.page === page).map(({ node }) => node)
  const rank = (node: Named) => (nameOf(node) === 'Cluster' ? 0 : ts.isFunctionDeclaration(node) ? 1 : 2)
  const values = all
    .filter((node) => !isType(node))
    .sort((a, b) => rank(a) - rank(b) || (nameOf(a) < nameOf(b) ? -1 : 1))
  const ordered = new Set([
    ...FIRST_TYPES.flatMap((name) => all.filter((node) => nameOf(node) === name)),
    ...values.filter((node) => !isError(node)),
  ])
  // The loop also visits what it adds.
  for (const node of ordered) for (const type of shownTypesOf(node)) if (all.includes(type)) ordered.add(type)
  return [...new Set([...ordered, ...values, ...all])].filter((node) => !places.has(node))
}

function contentsOf(nodes: readonly Named[]): string {
  return nodes.map((node) => `[${nameOf(node)}](#${anchorOf(headingOf(node))})`).join(' · ')
}

function bySubject(nodes: readonly Named[]): string[] {
  const subjects = Object.entries(SUBJECTS).map(([title, names]) => ({
    title,
    types: names.flatMap((name) => nodes.filter((node) => nameOf(node) === name)),
  }))
  return [
    subjects.map(({ title }) => `- [${title}](#${anchorOf(title)})`).join('\n'),
    ...subjects.flatMap(({ title, types }) => [
      `## ${title}`,
      contentsOf(types),
      ...types.flatMap((type) => sectionOf(type, '###')),
    ]),
  ]
}

/** The errors of all entry points, each with the first sentence of its comment. */
function errorTable(): string {
  const rows = [...entries.values()].flatMap(({ node }) => {
    const code = codeOf(node)
    return code === undefined
      ? []
      : [[`\`${code}\``, linkTo(node), paragraphsOf(node)[0].split(/(?<=\.) /)[0]]]
  })
  return tableOf(['Code', 'Class', 'Cause'], rows.sort())
}

function clusterOptionsParts(): string[] {
  const [{ node }] = exported.filter((one) => nameOf(one.node) === 'ClusterOptions')
  return optionsParts(membersOf(node), (option) => {
    const text = fieldOf(option, node).replace(/^\w+\??: | \| undefined/g, '')
    const types = shownTypesOf(option)
    const links = types.map(linkTo).join(', ')
    if (types.some((type) => nameOf(type) === text)) return links
    return links === '' ? `\`${text}\`` : `\`${text}\` (${links})`
  })
}

const NOTICE = '<!-- Generated from the source by `npm run docs`. Do not edit. -->'

const textOf = (parts: readonly string[]) =>
  `${[NOTICE, ...parts].filter((part) => part !== '').join('\n\n')}\n`

function pageText(page: string, title: string): string {
  const nodes = nodesOf(page)
  const elsewhere = exported.filter(
    ({ entryPoint, node }) => pageNameOf(entryPoint) === page && entries.get(node)?.page !== page,
  )
  const others =
    elsewhere.length === 0 ? '' : `It also exports ${elsewhere.map(({ node }) => linkTo(node)).join(', ')}.`
  const contents = page === 'errors' ? errorTable() : contentsOf(nodes)
  return textOf([
    `# ${title}`,
    'Part of the [API reference](../README.md#api), whose calls follow common [conventions](../reference/conventions.md).',
    INTRODUCTIONS[page] ?? '',
    ...(page === 'types'
      ? bySubject(nodes)
      : [contents, others, ...nodes.flatMap((node) => sectionOf(node, '##'))]),
  ])
}

function problemsOf(pages: ReadonlyMap<string, string>): string[] {
  const nodes = [...entries.values()].map(({ node }) => node)
  const known = new Set([...nodes.map(nameOf), ...foreignNames])
  const problems = [...pages].flatMap(([path, text]) =>
    [...internalNames(text, known), ...undescribedEvents(text), ...earlierReleases(text)].map(
      (problem) => `${path}: ${problem}`,
    ),
  )
  const grouped = Object.values(SUBJECTS).flat()
  for (const name of nodesOf('types').map(nameOf))
    if (!grouped.includes(name))
      problems.push(`add ${name} to a subject in test/integration/docs/api/subjects.ts`)
  for (const type of nodes) {
    if (!/(Options|Filter)$/.test(nameOf(type)) || CLUSTER_OPTIONS.includes(nameOf(type))) continue
    for (const option of membersOf(type)) {
      const count = descriptionCounts.get(option) ?? 0
      if (count !== 1)
        problems.push(`${nameOf(type)}.${nameOf(option)} is described ${count} times instead of once`)
    }
  }
  return problems
}

/** The text of each page, by its path from the root. Throws if a page has a problem. */
export function apiPages(): Map<string, string> {
  const titles = [
    ...MAIN_PAGES.map(([page, title]) => [page, `folkmoot: ${title}`]),
    LEAD_PAGE,
    ...entryPoints.slice(1).map(([name]) => [pageNameOf(name), name]),
  ]
  descriptionCounts.clear()
  const pages = new Map(titles.map(([page, title]) => [`docs/api/${page}.md`, pageText(page, title)]))
  const problems = problemsOf(pages)
  if (problems.length > 0) throw new Error(`The API reference has problems:\n${problems.join('\n')}`)
  const tables = {
    options: clusterOptionsParts(),
    metrics: metricsParts(),
    'agent-settings': settingsParts(),
  }
  for (const [page, parts] of Object.entries(tables)) pages.set(`docs/api/${page}.md`, textOf(parts))
  return pages
}
