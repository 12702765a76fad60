"""Calls the bank: python teller.py DIRECTORY METHOD ACCOUNT [CENTS [IDEMPOTENCY_KEY]]"""

import sys

import libraft
from bank import Bank


def call(directory, method, account, cents=None, key=None):
    with libraft.connect(Bank, directory=directory) as bank:
        if method == "balance":
            return bank.balance(account)
        command = getattr(bank, method).options(idempotency_key=key)
        return command(account, int(cents))


try:
    print(call(*sys.argv[1:]))
except libraft.CommandError as error:
    sys.exit(error.message)
