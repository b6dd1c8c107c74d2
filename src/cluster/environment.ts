/**
 * The environment of the facade: its thread and its actors. `workers/main-thread/main-thread.ts` is
 * the real thread; the simulator has one in virtual time.
 */

import type { Reply } from '../actors/actor.ts'
import type { Command } from '../actors/commands.ts'
import type { EventPosition } from '../actors/event-position.ts'
import type { DeliveryControl, ToFacade, ToRelay } from '../actors/mail.ts'
import type { Member } from '../actors/member.ts'
import type { StreamEvents, Transport } from '../actors/transport.ts'
import type { ActorExited } from '../errors/errors.ts'
import type { LinkStreams } from '../links/context.ts'
import type { DiscoverySettings } from '../options/discovery.ts'
import type { Logger, Settings } from '../options/options.ts'
import type { ClusterEvents, HandledEvent, HandledMessage } from './event-types.ts'

/** The event loop of the main thread. */
export interface EventLoop {
  /** Milliseconds of a clock that never goes back. */
  now(): number
  /** Milliseconds of the wall clock. */
  date(): number
  /** Runs a function in a later turn. */
  defer(run: () => void): void
}

/** The thread that the cluster was created in. */
export interface MainThread extends EventLoop {
  /**
   * Starts the actors of a member. Rejects with BindFailed or InvalidOption, and then
   * leaves nothing open.
   */
  startActors(settings: Settings, events: ActorEvents, transport: Transport | undefined): Promise<Actors>
  /**
   * Starts threads that call an export of a module. `failed` gets errors outside of any call.
   * Throws HandlersUnavailable.
   */
  startHandlerThreads(
    module: string,
    exportName: string,
    threads: number,
    failed: (error: unknown) => void,
  ): HandlerThreads
  /** Creates the streams that dial links. Rejects if the module of a transport cannot be loaded. */
  linkStreams(
    settings: Settings,
    transport: Transport | undefined,
    events: StreamEvents,
  ): Promise<LinkStreams>
  /** Starts a timer, and returns a function that cancels it. */
  timer(milliseconds: number, run: () => void): () => void
  /** Rejects when the signal aborts. */
  sleep(milliseconds: number, signal: AbortSignal | undefined): Promise<void>
  /** A new encryption key of 32 unpredictable bytes. */
  randomKey(): Uint8Array
  /**
   * Whether the diagnostics channel of an event type has subscribers. Without a type:
   * whether any channel has.
   */
  isTraced(type?: keyof ClusterEvents): boolean
  /** Publishes to the diagnostics channel of an event type. Never throws. */
  trace(type: keyof ClusterEvents, message: { cluster: unknown; event: unknown }): void
  /** Throws an error of the application outside of any call, as an uncaught exception. */
  raise(error: unknown): void
  /**
   * Reports an error that must not end the process: to the logger, or without one as a
   * warning of the process.
   */
  warn(error: unknown, message: string, logger: Pick<Logger, 'warn'> | undefined): void
  /** Shows a warning of the process. */
  showWarning(message: string): void
  /** Finds members by multicast DNS. Nothing is opened before the first look. */
  discover(settings: DiscoverySettings, context: DiscoveryContext): Discovery
}

export interface DiscoveryContext {
  /** The member that others find; undefined once it leaves. */
  member(): Member | undefined
  warn(message: string): void
}

export interface Discovery {
  /**
   * The addresses of the members that answer, this one included. Rejects if multicast DNS
   * does not work.
   */
  query(): Promise<readonly string[]>
  close(): Promise<void>
}

/**
 * The running actors of a member. A reply holds the error of a command that was refused. A
 * rejection is an ActorExited.
 */
export interface Actors {
  ask(command: Command): Promise<Reply<unknown>>
  /** Tells dispatch what it may deliver next. */
  credit(mail: DeliveryControl): void
  /** Sends mail to gossip's relay of links. */
  relay(mail: ToRelay): void
  /**
   * Ends the actors and their threads. Resolves when nothing is left open. A second call
   * returns the same promise. `isRestart`: the watchers are told that the member will be back.
   */
  shutdown(isRestart?: boolean): Promise<void>
}

/**
 * Called by the main thread when something comes from the actors. Never called inside a
 * call of the facade.
 */
export interface ActorEvents {
  /** Mail of the actors to the facade. */
  receive(mail: ToFacade): void
  /**
   * An actor threw, or its thread ended unasked. Commands under way get no answer. Returns whether
   * the actors are to be started again.
   */
  crashed(death: ActorExited): 'restart' | 'end'
  /**
   * The actors have ended and are about to be started again. Returns the known members, as
   * packed records. Events after this call come from the new actors, and their first
   * records hold all members.
   */
  knownMembers(): Uint8Array
  /** The user events that the facade has received. New actors deliver the others. */
  eventPosition?(): EventPosition
  /** The actors run again. */
  restarted(death: ActorExited): void
  /** The actors are not started again. Called once; all calls reject with the error. */
  ended(death: ActorExited): void
}

/** Threads that call one function of the application. */
export interface HandlerThreads {
  /**
   * Rejects with the error that the function threw, with HandlerTimeout after `timeout`
   * milliseconds, and when its thread ends.
   */
  run(event: HandledEvent | HandledMessage, timeout: number): Promise<unknown>
  /** Ends all threads. Resolves when they have ended. */
  close(): Promise<void>
}
