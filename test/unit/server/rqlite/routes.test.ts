import { expect, test } from 'vitest'
import { permissionFor } from '../../../../src/base/index.ts'
import { API_ROUTES } from '../../../../src/server/rqlite/routes.ts'

test.each(API_ROUTES)('routes - clients can name the permissions of $path', ({ path, permissions }) => {
  expect(permissionFor(path) ?? '').toBe(permissions.join(' and '))
})
