package holdfast.internal;

import java.util.Arrays;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/** Rejects a result whose computation would run after the release of the lock, or never. */
final class LazyResults {
  /** These are names, because the client depends on none of the libraries. */
  private static final Set<String> LAZY_INTERFACES =
      Set.of(
          "java.util.stream.BaseStream",
          "java.util.concurrent.Flow$Publisher",
          "org.reactivestreams.Publisher",
          "io.reactivex.rxjava3.core.ObservableSource",
          "io.reactivex.rxjava3.core.SingleSource",
          "io.reactivex.rxjava3.core.MaybeSource",
          "io.reactivex.rxjava3.core.CompletableSource",
          "io.smallrye.mutiny.Uni",
          "kotlin.sequences.Sequence",
          "kotlinx.coroutines.flow.Flow");

  private static final ClassValue<Boolean> IS_LAZY =
      new ClassValue<>() {
        @Override
        protected Boolean computeValue(Class<?> type) {
          Class<?> parent = type.getSuperclass();
          return LAZY_INTERFACES.contains(type.getName())
              || Arrays.stream(type.getInterfaces()).anyMatch(this::get)
              || (parent != null && get(parent));
        }
      };

  private LazyResults() {}

  static <T extends @Nullable Object> T reject(T result, String lock) {
    if (result != null && (isUnfinished(result) || IS_LAZY.get(result.getClass()))) {
      throw new IllegalArgumentException(
          "the work under lock \"%s\" returned a %s, which would run without the lock, or never."
                  .formatted(lock, result.getClass().getName())
              + " Finish it inside the work, for example with toList(), join() or block()");
    }
    return result;
  }

  private static boolean isUnfinished(Object result) {
    return switch (result) {
      case CompletionStage<?> stage -> !stage.toCompletableFuture().isDone();
      case Future<?> future -> !future.isDone();
      default -> false;
    };
  }
}
