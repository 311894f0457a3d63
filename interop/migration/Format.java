/** Runs kafka-storage once for each argument, whose lines are the arguments of that run. */
public class Format {
    public static void main(String[] commands) {
        for (String command : commands) {
            if (kafka.tools.StorageTool.execute(command.split("\n"), System.out) != 0) {
                System.exit(1);
            }
        }
        System.exit(0);
    }
}
