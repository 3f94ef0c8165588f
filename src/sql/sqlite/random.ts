/** SQLite's random number generator and its seeds. For writes, its state comes from the log entry. */
import { randomFillSync } from 'node:crypto'
import { assert } from '../../base/index.ts'
import { EngineFailure } from '../errors.ts'
import type { SqliteInstance } from './sqlite-binary.ts'

/** The size of a seed in 32-bit words: ChaCha20's key (8), counter (1) and nonce (3), which follow its constants. */
const SEED_WORDS = 12
const COUNTER = 8

/** The seed buffer, reused to avoid an allocation per statement. Words that are not set below stay 0. */
const words = new Uint32Array(SEED_WORDS)
const deviceWords = new Uint32Array(SEED_WORDS)
export const DEVICE_SEED_BYTES = 16

/** The salt currently in `words`, see `SqlCommand.salt`. */
let salted = ''
const SALT_WORDS = 4

/**
 * Returns the seed of a statement's own random stream, valid until the next call. The ChaCha20 key is the command's
 * seed and salt, and the nonce is the statement's position in the command. So one statement's random values never
 * depend on how many another statement consumed.
 */
export function statementSeed(seed: number, statement: number, segment: number, salt = ''): Uint32Array {
  if (salt !== salted) setSalt(salt)
  words[0] = seed
  words[COUNTER + 1] = statement
  words[COUNTER + 2] = segment
  return words
}

/** Copies the salt, a binary string with one character per byte, into the seed buffer. */
function setSalt(salt: string): void {
  for (let i = 0; i < SALT_WORDS; i++) {
    let word = 0
    for (let byte = 3; byte >= 0; byte--) word = (word << 8) | salt.charCodeAt(4 * i + byte) // 0 past the end
    words[1 + i] = word
  }
  salted = salt
}

/** Like {@link statementSeed}, for the write of a sync client, whose seed has 16 bytes. */
export function deviceStatementSeed(seed: Uint8Array, statement: number, segment: number): Uint32Array {
  const view = new DataView(seed.buffer, seed.byteOffset, DEVICE_SEED_BYTES)
  for (let i = 0; i < DEVICE_SEED_BYTES / 4; i++) deviceWords[i] = view.getUint32(4 * i, true)
  deviceWords[COUNTER + 1] = statement
  deviceWords[COUNTER + 2] = segment
  return deviceWords
}

/**
 * A pool of random seeds, refilled in bulk. A system call for each seed would add a fifth to the time that a point read
 * spends in SQLite.
 */
const fresh = new Uint32Array(64 * SEED_WORDS)
let freshUsed = fresh.length

/** Returns a random seed for a read that is not replicated. The array is valid until the next call. */
export function freshSeed(): Uint32Array {
  if (freshUsed === fresh.length) {
    randomFillSync(fresh)
    freshUsed = 0
  }
  freshUsed += SEED_WORDS
  const words = fresh.subarray(freshUsed - SEED_WORDS, freshUsed)
  words[COUNTER] = 0
  return words
}

const WORD_BYTES = 4

export class RandomGenerator {
  readonly #instance: SqliteInstance
  readonly #words: number

  constructor(instance: SqliteInstance) {
    this.#instance = instance
    this.#words = instance.api._malloc(SEED_WORDS * WORD_BYTES)
    if (this.#words === 0) throw new EngineFailure('out of memory')
  }

  /** Seeds SQLite's random number generator. */
  seed(words: Uint32Array): void {
    this.#write(words)
    this.#instance.api._debros_seed(this.#words)
  }

  /**
   * Seeds the generator of keys for rows inserted without an INTEGER PRIMARY KEY value. It applies until the next call
   * to {@link seed}.
   */
  drawKeys(words: Uint32Array): void {
    const { _debros_draw_keys: drawKeys } = this.#instance.api
    assert(drawKeys !== undefined, 'this build draws keys')
    this.#write(words)
    drawKeys(this.#words)
  }

  #write(words: Uint32Array): void {
    const { view } = this.#instance.memory
    for (let i = 0; i < SEED_WORDS; i++)
      view.setUint32(this.#words + i * WORD_BYTES, words[i] as number, true)
  }

  /** Rewinds the generator by one step. `word` must be its last output. */
  takeBack(word: number): void {
    this.#instance.api._debros_take_back(word)
  }
}
