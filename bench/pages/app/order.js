/** Prisma's nested create, which is a transaction that reads its own rows back. */
import prismaClient from '@prisma/client'
import { prismaAdapter } from './db/index.js'

const prisma = new prismaClient.PrismaClient({ adapter: await prismaAdapter() })

export async function order() {
  await prisma.order.create({ data: { buyer: 1, items: { create: [{ name: 'Tea' }, { name: 'Cups' }] } } })
}
