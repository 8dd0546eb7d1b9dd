package holdfast.internal;

import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * Limits the concurrent calls of one priority. Renewals go by deadline, and other calls by arrival.
 * Only the event loop uses it.
 */
final class Lane {
  private final int callsMax;
  private final Set<Call> running = new HashSet<>();
  private final NavigableSet<Call> waiting;

  Lane(Priority priority) {
    callsMax = priority.callsMax;
    Comparator<Call> byArrival = Comparator.comparingLong(call -> call.sequence);
    Comparator<Call> byDeadline = Comparator.comparingLong(call -> call.deadline);
    waiting =
        new TreeSet<>(
            priority == Priority.RENEWAL ? byDeadline.thenComparing(byArrival) : byArrival);
  }

  void add(Call call) {
    waiting.add(call);
    admit();
  }

  void remove(Call call) {
    waiting.remove(call);
    running.remove(call);
    admit();
  }

  List<Call> calls() {
    return Stream.concat(waiting.stream(), running.stream()).toList();
  }

  private void admit() {
    if (running.size() < callsMax && !waiting.isEmpty()) {
      Call call = waiting.first();
      waiting.remove(call);
      running.add(call);
      call.begin();
    }
  }
}
