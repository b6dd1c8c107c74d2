/**
 * The option `user` of `etcd()`. After the call, some applications erase or reuse the object, and
 * others put a new password into it. So both a copy and the object's current values can be tried.
 */
import { InvalidOption } from '../../errors/errors.ts'
import { isGetter } from '../../util/getters.ts'
import type { EtcdUser, Logins } from './etcd-user.ts'

/** Throws InvalidOption. */
export function loginsOf(given: EtcdUser | (() => EtcdUser)): Logins {
  if (typeof given === 'function') return () => [copyUser(given())]
  const first = copyUser(given)
  return (copy = first) => {
    const current = readUser(given)
    if (current === undefined) return [copy]
    // The object was filled in after the call.
    if (copy.name === '') return [current]
    // With another plain name, the object has been reused for another user.
    if (current.name !== copy.name) return isGetter(given, 'name') ? [current] : [copy]
    if (current.password === copy.password) return [copy]
    return isGetter(given, 'password') ? [current, copy] : [copy, current]
  }
}

/** Whether the application has announced that the user's credentials change. */
export function canChange(given: EtcdUser | (() => EtcdUser)): boolean {
  return typeof given === 'function' || isGetter(given, 'name') || isGetter(given, 'password')
}

/** Undefined if the values have been erased. */
function readUser(given: EtcdUser): EtcdUser | undefined {
  try {
    const user = copyUser(given)
    return user.name === '' || user.password === '' ? undefined : user
  } catch {
    return undefined
  }
}

function copyUser(user: EtcdUser): EtcdUser {
  const { name, password }: Record<string, unknown> = Object(user)
  if (typeof name === 'string' && typeof password === 'string') return { name, password }
  throw new InvalidOption('user', '(not shown)', 'a name and a password')
}
