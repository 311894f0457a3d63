package adapter;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import org.mockito.MockMakers;
import org.mockito.Mockito;
import org.mockito.stubbing.Answer;

/** Builds a stand-in for an object inside Kafka's server. A method without an answer fails the test. */
final class View<T> {
    interface Method {
        Object answer(Object[] args) throws Exception;
    }

    private final Class<T> type;
    private final Map<String, Method> methods = new HashMap<>();

    private View(Class<T> type) {
        this.type = type;
        on("toString", type::getSimpleName);
    }

    static <T> View<T> of(Class<T> type) {
        return new View<>(type);
    }

    View<T> on(String name, Method method) {
        methods.put(name, method);
        return this;
    }

    View<T> on(String name, Callable<Object> method) {
        return on(name, args -> method.call());
    }

    T build() {
        return answering(type, call -> {
            String name = call.getMethod().getName();
            if (!methods.containsKey(name)) {
                throw unanswered(type.getSimpleName() + "." + name);
            }
            return methods.get(name).answer(call.getRawArguments());
        });
    }

    static <T> T answering(Class<T> type, Answer<Object> answer) {
        return Mockito.mock(type, Mockito.withSettings().mockMaker(MockMakers.SUBCLASS).stubOnly().defaultAnswer(answer));
    }

    /** It is an Error, because tests catch exceptions and ask again. */
    static Error unanswered(String what) {
        Scope.current().unanswered.add(what);
        return new Error("the adapter has no " + what);
    }
}
