/** Identities, and the display of other people's names and texts. */
import { describe, expect, test } from 'vitest'
import { Names, textOf } from '../src/core/names.ts'
import { harmless, harmlessLine, widthOf } from '../src/core/text.ts'
import {
  isAddress,
  isSignedBy,
  newWallet,
  safetyNumber,
  walletFromFile,
  walletToFile,
} from '../src/core/wallet.ts'

describe('wallets', () => {
  test('a Solana key file gives its address', () => {
    const wallet = newWallet()
    const file = walletToFile(wallet)
    expect(JSON.parse(file)).toHaveLength(64)
    expect(walletFromFile(file).address).toBe(wallet.address)
    expect(isAddress(wallet.address)).toBe(true)
  })

  test.each(['', '[]', '[1, 2]', 'abc', '{}', `[${Array(64).fill(300)}]`, `[${Array(64).fill(7)}]`])(
    'a file that is not a keypair is refused: %s',
    (text) => {
      expect(() => walletFromFile(text)).toThrow(expect.objectContaining({ code: 'WALLET_INVALID' }))
    },
  )

  test('a signature is for one purpose', () => {
    const wallet = newWallet()
    const bytes = new Uint8Array([1, 2])
    const signature = wallet.sign('message', bytes)
    expect(isSignedBy(wallet.address, { purpose: 'message', bytes, signature })).toBe(true)
    expect(isSignedBy(wallet.address, { purpose: 'change', bytes, signature })).toBe(false)
    expect(isSignedBy(newWallet().address, { purpose: 'message', bytes, signature })).toBe(false)
  })

  test('both people see the same safety number, and no one else does', () => {
    const [anna, bert, carl] = [newWallet().address, newWallet().address, newWallet().address]
    expect(safetyNumber(anna, bert)).toMatch(/^(\d{5} ){11}\d{5}$/)
    expect(safetyNumber(anna, bert)).toBe(safetyNumber(bert, anna))
    expect(safetyNumber(anna, bert)).not.toBe(safetyNumber(anna, carl))
  })
})

describe('names', () => {
  test('a newcomer whose name is taken is shown without it', () => {
    const names = new Names()
    const [anna, other] = [newWallet().address, newWallet().address]
    names.learn(anna, 'Anna')
    for (const imitation of ['Anna', 'anna', 'Ánna', 'An\u200bna', 'anna_']) {
      names.learn(other, imitation)
      expect(textOf(names.person(other))).toBe(other.slice(0, 6))
    }
    expect(textOf(names.person(anna))).toBe(`Anna·${anna.slice(0, 6)}`)
    expect(() => names.find('anna')).toThrow(`${anna} (had it first) or ${other}`)
    expect(names.find(textOf(names.person(anna)))).toBe(anna)
    expect(names.find(other.slice(0, 8))).toBe(other)
    expect(() => names.find('nobody')).toThrow(expect.objectContaining({ code: 'USER_UNKNOWN' }))
  })

  test('a name that looks like the beginning of an address does not stand for its bearer', () => {
    const names = new Names()
    const [anna, other] = [newWallet().address, newWallet().address]
    names.learn(other, anna.slice(0, 6))
    expect(() => names.find(anna.slice(0, 6), [anna])).toThrow(
      expect.objectContaining({ code: 'USER_AMBIGUOUS' }),
    )
  })

  test('an old message does not bring an old name back', () => {
    const names = new Names()
    const { address } = newWallet()
    names.learn(address, 'robert', 2)
    names.learn(address, 'bob', 1)
    expect(names.person(address).name).toBe('robert')
  })
})

describe("other people's texts", () => {
  test.each([
    ['\x1b[2J\x07', '␛[2J␇'],
    ['a\x9bb', 'a�b'],
    ['\u202eabc', '�abc'],
    ['a\u{e0068}\u{e0069}b', 'ab'],
    ['two\r\nlines', 'two\nlines'],
    ['<b>שלום</b> 👩‍👩‍👧 é', '<b>שלום</b> 👩‍👩‍👧 é'],
    [`e${'\u0301'.repeat(50)}`, `e${'\u0301'.repeat(4)}`],
  ])('%j is shown as %j', (text, shown) => {
    expect(harmless(text)).toBe(shown)
  })

  test.each([
    '🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}',
    'שלום!\u200f',
    'a\tb',
    'ภาษา\u200bไทย',
    '葛\u{e0100}',
  ])('%j is shown as typed', (text) => expect(harmless(text)).toBe(text))

  test('names stay on one line', () => {
    expect(harmlessLine(' a\n \u200fb\u200b ')).toBe('a b')
  })

  test('wide letters take two columns', () => {
    expect([widthOf('abc'), widthOf('日本'), widthOf('👋'), widthOf('e\u0301')]).toEqual([3, 4, 2, 1])
  })
})
