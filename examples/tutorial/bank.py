"""The state machine of docs/tutorials/state-machine.md."""

import json
import re
import threading

import libraft

RESULTS_MAX = 10_000


def is_amount(word):
    return re.fullmatch("[0-9]{1,9}", word) is not None


class Bank(libraft.StateMachine):
    def __init__(self):
        self.lock = threading.Lock()
        self.balances = {}  # by account
        self.results = {}  # by request id, oldest first

    def execute(self, command):
        match command.split():
            case ["deposit", account, amount] if is_amount(amount):
                balance = self.balances.get(account, 0) + int(amount)
            case ["withdraw", account, amount] if is_amount(amount):
                balance = self.balances.get(account, 0) - int(amount)
            case _:
                return "refused: not a command"
        if balance < 0:
            return "refused: insufficient funds"
        self.balances[account] = balance
        return f"ok: {account} has {balance}"

    def execute_once(self, request):
        request_id, _, command = request.partition(" ")
        if request_id not in self.results:
            self.results[request_id] = self.execute(command)
            if len(self.results) > RESULTS_MAX:
                del self.results[next(iter(self.results))]
        return self.results[request_id]

    def apply(self, entries):
        requests = [entry.data.decode(errors="replace") for entry in entries]
        with self.lock:
            return [self.execute_once(request).encode() for request in requests]

    def save_snapshot(self, writer):
        writer.write(json.dumps([self.balances, self.results]).encode())

    def restore_snapshot(self, reader):
        balances, results = json.loads(reader.read())
        with self.lock:
            self.balances, self.results = balances, results
        print("restored a snapshot", flush=True)
