/**
 * The services of a node in Consul's catalog: their validation, and the transactions that bring
 * the catalog to the desired state.
 */
import { InvalidArgument } from '../../errors/errors.ts'
import { texts } from '../../options/validation.ts'
import { listAt, textAt, valueAt } from '../lead/requests.ts'

/** A service that this process offers. */
export interface ConsulService {
  /** The name by which others discover the service. */
  name: string
  /** Unique on the node. Default the name. */
  id?: string | undefined
  port?: number | undefined
  /** Default the address of the node. */
  address?: string | undefined
  tags?: readonly string[] | undefined
  meta?: Record<string, string> | undefined
}

export type ServiceStatus = 'passing' | 'warning' | 'critical'

/** The health of a service, in addition to that of its node. */
export interface ServiceHealth {
  readonly status: ServiceStatus
  readonly note: string
}

/** A service in the format of Consul's catalog. */
export interface CatalogService {
  readonly ID: string
  readonly Service: string
  readonly Port: number
  readonly Address: string
  readonly Tags: readonly string[]
  readonly Meta: Readonly<Record<string, string>>
}

/** One operation of a Consul transaction. */
export type Operation = { Service: object } | { Check: object }

/** Identifies the services that this package has registered. Only these are ever removed as stale. */
const SOURCE_META = { 'external-source': 'folkmoot' }
const STATUSES: readonly string[] = ['passing', 'warning', 'critical']
const MAX_PORT = 65_535
/** Operations in one transaction of Consul. */
const MAX_TXN_OPERATIONS = 64

/** Validates services and fills in their defaults. Throws InvalidArgument. */
export function validateServices(call: string, services: unknown): CatalogService[] {
  if (!Array.isArray(services)) throw new InvalidArgument(`${call}: the services must be a list`)
  const checked = services.map((service) => validateService(call, service))
  const ids = checked.map(({ ID }) => ID)
  const twice = ids.find((id, i) => ids.indexOf(id) !== i)
  if (twice === undefined) return checked
  throw new InvalidArgument(`${call}: two services have the id ${JSON.stringify(twice)}`)
}

const SERVICE_KEYS = ['name', 'id', 'port', 'address', 'tags', 'meta']

function validateService(call: string, service: unknown): CatalogService {
  const name = textAt(service, 'name')
  if (name === '') throw new InvalidArgument(`${call}: each service needs a name`)
  const invalid = (property: string, bound: string) =>
    new InvalidArgument(`${call}: the ${property} of the service ${name} must be ${bound}`)
  const unknown = Object.keys(Object(service)).find((key) => !SERVICE_KEYS.includes(key))
  if (unknown !== undefined) throw invalid(unknown, `omitted: there are only ${SERVICE_KEYS.join(', ')}`)
  const [id = name, port = 0, address = '', tags = [], meta = {}] = SERVICE_KEYS.slice(1).map((key) =>
    valueAt(service, key),
  )
  if (typeof id !== 'string' || id === '') throw invalid('id', 'a string')
  if (typeof port !== 'number' || !Number.isInteger(port) || port < 0 || port > MAX_PORT)
    throw invalid('port', `an integer up to ${MAX_PORT}`)
  if (typeof address !== 'string') throw invalid('address', 'a string')
  if (!Array.isArray(tags) || tags.some((tag) => typeof tag !== 'string'))
    throw invalid('tags', 'a list of texts')
  return {
    ID: id,
    Service: name,
    Port: port,
    Address: address,
    Tags: [...tags],
    Meta: { ...texts('meta', meta), ...SOURCE_META },
  }
}

/** A DNS label, which has at most 63 letters, digits and hyphens. */
const DNS_LABEL = /^[a-z\d-]{1,63}$/i

/** Warnings about names that Consul accepts but cannot serve over DNS. Consul's agent warns too. */
export function warningsOf(services: readonly CatalogService[]): string[] {
  return services
    .filter(({ Service }) => !DNS_LABEL.test(Service))
    .map(
      ({ Service }) =>
        `consul: DNS will not find the service ${JSON.stringify(Service)}. Names there have up to 63 letters, digits and hyphens`,
    )
}

/** Checks the health of a service. Throws InvalidArgument. */
export function validateHealth(status: unknown, note: unknown): ServiceHealth {
  const known = STATUSES.find((one): one is ServiceStatus => one === status)
  if (known === undefined)
    throw new InvalidArgument(`setHealth: the status must be one of ${STATUSES.join(', ')}`)
  if (typeof note !== 'string') throw new InvalidArgument('setHealth: the note must be a string')
  return { status: known, note }
}

/**
 * The transactions that bring the catalog to the desired state, in their order. `found` is the
 * response of `/v1/catalog/node/NAME`, and `checks` that of `/v1/health/node/NAME`. No operation
 * creates a node: they fail if it is missing.
 */
export function planCorrections(
  node: string,
  wanted: readonly CatalogService[],
  health: ReadonlyMap<string, ServiceHealth>,
  found: unknown,
  checks: unknown,
): Operation[][] {
  const present = (id: string) => valueAt(found, 'Services', id)
  const deletion = (ID: string): Operation[] => [
    { Service: { Verb: 'delete', Node: node, Service: { ID, Service: textAt(present(ID), 'Service') } } },
  ]
  const ids = new Set(wanted.map(({ ID }) => ID))
  const staleIds = Object.keys(Object(valueAt(found, 'Services'))).filter(
    (id) => !ids.has(id) && textAt(present(id), 'Meta', 'external-source') === SOURCE_META['external-source'],
  )
  // Current versions of Consul refuse a new name for an ID that exists when the transaction begins.
  const renamed = wanted.filter(({ ID, Service }) => ![Service, ''].includes(textAt(present(ID), 'Service')))
  const updates = wanted.map((service): Operation[] => [
    ...(isSame(service, present(service.ID))
      ? []
      : [{ Service: { Verb: 'set', Node: node, Service: service } }]),
    // The deletion of a service also deletes its check.
    ...healthCorrection(node, service, health.get(service.ID), renamed.includes(service) ? [] : checks),
  ])
  return [
    ...transactionsOf(renamed.map(({ ID }) => deletion(ID))),
    ...transactionsOf([...staleIds.map(deletion), ...updates]),
  ]
}

/** Keeps each group in one transaction, so that a service never appears without its check. */
function transactionsOf(groups: readonly Operation[][]): Operation[][] {
  const transactions: Operation[][] = []
  for (const group of groups) {
    const last = transactions.at(-1)
    if (last !== undefined && last.length + group.length <= MAX_TXN_OPERATIONS) last.push(...group)
    else if (group.length > 0) transactions.push([...group])
  }
  return transactions
}

/** A service without its own health has no check, and is as healthy as its node. */
function healthCorrection(
  node: string,
  { ID, Service }: CatalogService,
  wanted: ServiceHealth | undefined,
  checks: unknown,
): Operation[] {
  const CheckID = `service:${ID}`
  // Consul needs the service name to look up the ACL permission for its check.
  const own = { Node: node, CheckID, ServiceID: ID, ServiceName: Service }
  const there = listAt(checks).find((check) => textAt(check, 'CheckID') === CheckID)
  if (wanted === undefined) return there === undefined ? [] : [{ Check: { Verb: 'delete', Check: own } }]
  const { status, note } = wanted
  if (textAt(there, 'Status') === status && textAt(there, 'Output') === note) return []
  const Check = { ...own, Name: `${Service} says`, Status: status, Output: note }
  return [{ Check: { Verb: 'set', Check } }]
}

function isSame(wanted: CatalogService, found: unknown): boolean {
  const shown = ({ Service, Port, Address, Tags, Meta }: CatalogService) =>
    JSON.stringify([Service, Port, Address, Tags, Object.entries(Meta).sort()])
  return (
    found !== undefined &&
    shown(wanted) ===
      shown({
        ID: wanted.ID,
        Service: textAt(found, 'Service'),
        Port: Number(valueAt(found, 'Port') ?? 0),
        Address: textAt(found, 'Address'),
        Tags: listAt(found, 'Tags').map(String),
        Meta: Object(valueAt(found, 'Meta')),
      })
  )
}
