name: Question or idea
description: Ask how to do something, or propose a feature.
body:
  - type: textarea
    id: goal
    attributes:
      label: What do you want to do?
      description: Say what you release, and how you build and sign it today.
    validations:
      required: true
  - type: textarea
    id: obstacle
    attributes:
      label: What is missing or unclear?
      description: Name the pages that you read and the commands that you tried. If you have a solution in mind, describe it too.
